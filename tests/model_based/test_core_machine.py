"""The pure core against the shadow model, step by step, in both directions."""

from __future__ import annotations

from hypothesis import settings

from tests.faults.scale import times
from tests.model_based.shadowed_core import CoreMachine
from tests.model_based.shared_claims import SharedClaimsMachine

TestCore = CoreMachine.TestCase
TestCore.settings = settings(max_examples=times(15, 600), stateful_step_count=40, deadline=None)

TestSharedClaims = SharedClaimsMachine.TestCase
TestSharedClaims.settings = settings(max_examples=times(60, 2000), stateful_step_count=30, deadline=None)
