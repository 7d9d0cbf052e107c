"""Waiting for a claim that is being taken by force from an agent on another hub."""

from pathlib import Path

from synapse_git.base.constants import REVOCATION_SECONDS
from synapse_hub.core.commands import ReleaseClaim
from tests.hub.services import FakeClock, running, take
from tests.invariants.askers import Asker, settle


def test_a_waiter_gets_a_revoked_claim_after_its_release_or_expiry(tmp_path: Path) -> None:
    """The wait ends when the holder's hub releases the claim, or when that hub's leases have run out.

    Waiting is allowed even if the holder is itself waiting for the waiter, because a revoked claim ends by itself.
    """
    clock = FakeClock()
    with running(tmp_path, clock) as rig:
        rig.answer(take("t1", "ana", ("docs",)))
        for path in ("given back", "run out"):
            rig.answer(take(path, "b/ben", (path,), principal="b/uid:1"))
            if path == "given back":
                assert Asker(rig, take("t2", "b/ben", ("docs",), principal="b/uid:1"), 900).word == "waiting"
            rig.answer(ReleaseClaim(agent="ana", namespace="", task_id=path, force=True, reason_text="urgent"))
            waiter = Asker(rig, take(f"{path} mine", "ana", (path,)), 900)
            assert waiter.word == "waiting"
            if path == "given back":
                rig.answer(ReleaseClaim(agent="b/ben", namespace="", task_id=path))
            else:
                clock.at += REVOCATION_SECONDS
            settle(rig)
            assert waiter.word == "granted"
