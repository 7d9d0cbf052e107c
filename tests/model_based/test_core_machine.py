"""Runs the state machines that compare the hub's pure core with models of claims.

After each step, the core must have granted what the model grants, and refused what the model refuses.
"""

from hypothesis import settings

from tests.faults.scale import times
from tests.model_based.shadowed_core import CoreMachine
from tests.model_based.shared_claims import SharedClaimsMachine
from tests.model_based.takeovers import TakeoverMachine

TestCore = CoreMachine.TestCase
TestCore.settings = settings(max_examples=times(15, 600), stateful_step_count=40, deadline=None)

TestSharedClaims = SharedClaimsMachine.TestCase
TestSharedClaims.settings = settings(max_examples=times(60, 2000), stateful_step_count=30, deadline=None)

TestTakeovers = TakeoverMachine.TestCase
TestTakeovers.settings = settings(max_examples=times(40, 2000), stateful_step_count=50, deadline=None)
