"""The journal and the configuration file of the first release can still be read.

That release could transfer a namespace to another hub, so its journals may contain events of such transfers.
"""

import json
from contextlib import closing
from pathlib import Path
from typing import Any

import msgspec

from synapse_hub import hub_config
from synapse_hub.core.claim import Claim
from synapse_hub.core.events import ClaimGranted, NamespaceGoverned
from synapse_hub.core.state import State
from synapse_hub.journal.journal import Journal, Mark, MarkFile
from synapse_hub.journal.rows_and_snapshots import GENESIS, Record, chain
from synapse_hub.journal.sqlite_store import SqliteStore

NAMESPACE = "acme/api"


def replayed(directory: Path, *events: dict[str, Any]) -> State:
    """Write a journal with these raw events, and return the state that results from replaying it."""
    records, head = list[Record](), GENESIS
    for seq, event in enumerate(events, 1):
        kind, body = event["kind"], json.dumps({"at": 1.0, **event}).encode()
        head = chain(head, seq, 1, "b", kind, body)
        records.append(Record(seq, 1, "b", kind, body, head))
    store = SqliteStore(str(directory / "journal.db"))
    store.append(records)
    store.close()
    MarkFile(str(directory / "journal.mark")).write(Mark("h" * 32, 1, len(records), 0, head.hex()))
    with closing(Journal(str(directory))) as journal:
        return journal.replay()


def granted(task_id: str, epoch: int, cause: str) -> dict[str, Any]:
    claim = Claim(
        task_id=task_id, namespace=NAMESPACE, holder="ana", principal="uid:1", worktree="", paths=("src",), ttl_s=60.0,
        epoch=epoch, granted_at=1.0, lease_expires_at=61.0,
    )  # fmt: skip
    document: dict[str, Any] = msgspec.to_builtins(ClaimGranted(at=1.0, claim=claim, cause=cause))
    return document


GOVERNED: dict[str, Any] = msgspec.to_builtins(
    NamespaceGoverned(at=1.0, namespace=NAMESPACE, owner="a", mine=True, remotes=(), exclusion="repository")
) | {"term": 3}


def test_replay_of_a_ceded_namespace_drops_its_ownership_and_claims(tmp_path: Path) -> None:
    ceded = {"kind": "namespace_ceded", "namespace": NAMESPACE, "owner": "b", "term": 4, "deed": {"deed": "d"}}
    delivered = {"kind": "namespace_delivered", "namespace": NAMESPACE, "term": 4}
    state = replayed(tmp_path, GOVERNED, granted("t", 7, "new"), ceded, delivered)
    known = state.team.governed[NAMESPACE]
    assert (known.owner, known.mine, state.seq) == ("b", False, 4) and not state.claims


def test_replay_of_an_inherited_namespace_keeps_its_ownership_and_claims(tmp_path: Path) -> None:
    """Epochs continue from the last epoch of the previous owner."""
    inherited = {
        "kind": "namespace_inherited", "namespace": NAMESPACE, "owner": "a", "giver": "b", "term": 4, "epoch": 41,
    }  # fmt: skip
    left = {"kind": "checkpoint_inherited", "namespace": NAMESPACE, "task_id": "old", "data": 1}
    state = replayed(tmp_path, {**GOVERNED, "owner": "b", "mine": False}, inherited, granted("t", 7, "inherited"), left)
    known = state.team.governed[NAMESPACE]
    assert (known.owner, known.mine, state.epoch) == ("a", True, 41) and list(state.claims) == [(NAMESPACE, "t")]


def test_a_configuration_file_of_the_first_release_is_read(tmp_path: Path) -> None:
    """Such a file has a ``term``, which counted how often a namespace had changed its owner."""
    text = f'id = "a"\n\n[namespaces."{NAMESPACE}"]\nowner = "a"\nterm = 2\n'
    assert hub_config.parse(text).namespaces[NAMESPACE].owner == "a"
