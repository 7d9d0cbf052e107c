"""A lockable file stays claimed while its change is expected, so an error must not leave that expectation behind.

A worktree that is removed while the hub handles a save causes such errors. No real command can be timed to hit that
moment, so these tests raise the error themselves.
"""

from contextlib import suppress
from unittest import mock

import pytest

from synapse_git.base.errors import CheckoutError
from synapse_hub.guard.claims.lockable_claims import LockableClaims
from synapse_hub.guard.claims.merge_watch import MergeWatch


@pytest.mark.parametrize("failing_step", ["postpone", "_claim"])
def test_a_save_whose_claim_fails_leaves_no_change_expected(failing_step):
    expected = set()
    merges = mock.create_autospec(MergeWatch, instance=True)
    merges.expect.side_effect = lambda _namespace, paths: expected.update(paths)
    merges.stop_expecting.side_effect = lambda _namespace, paths: expected.difference_update(paths)
    unused = mock.Mock()
    claims = LockableClaims(unused, unused, unused, unused, merges, unused, postponed=unused, person="ana")
    claims.postpone = mock.Mock()
    failure = mock.Mock(side_effect=CheckoutError("the checkout is gone"))
    setattr(claims, failing_step, failure)

    with suppress(CheckoutError):
        claims.take(mock.Mock(), ["boat.png"])

    assert failure.called and expected == set()
