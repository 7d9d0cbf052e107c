"""The live view shows claims, and has keys that hand them over and release them."""

import json

from tests.support.live_terminal import live_view
from tests.support.waiting import until


def owners(box):
    return {
        claim["task_id"]: claim["owner"] for claim in json.loads(box.done("synapse-git", "status", "--json"))["claims"]
    }


def test_a_handover_to_a_listed_agent_needs_no_confirmation(box, repo):
    box.done("synapse-git", "claim", "src", "-t", "login", "--agent", "ana")
    box.done("synapse-git", "claim", "docs", "-t", "guide", "--agent", "ben")
    with live_view(box, LINES="30") as type_until:
        type_until("", "ben")
        type_until("h", "claims of ana to:")
        type_until("ben\n", "is ben's now")
    assert owners(box) == {"login": "ben", "guide": "ben"}


def test_a_handover_to_an_unknown_name_needs_confirmation(box, repo):
    box.done("synapse-git", "claim", "src", "-t", "login", "--agent", "ana")
    with live_view(box, COLUMNS="80", LINES="24") as type_until:
        type_until("", "ana")
        type_until("h", "claims of ana to:")
        assert "No agent here is called bne" in type_until("bne\n", "[y/N]")
        type_until("\n", "Nothing was changed")
        assert owners(box) == {"login": "ana"}
        type_until("h", "claims of ana to:")
        type_until("ben\n", "[y/N]")
        type_until("y\n", "is ben's now")
    assert owners(box) == {"login": "ben"}


def test_releasing_an_agents_claims_sends_it_the_reason(box, repo):
    box.done("synapse-git", "claim", "src", "-t", "login", "--agent", "ana")
    with live_view(box, LINES="30") as type_until:
        type_until("", "ana")
        type_until("r", "Tell it why:")
        type_until("it is stuck\n", "quit")
        until(lambda: not owners(box))
    assert "it is stuck" in box.done("synapse-git", "inbox", "--agent", "ana")


def test_a_claim_with_a_note_shows_its_paths_at_110_columns(box, repo):
    box.done("synapse-git", "claim", "src/a.py", "docs", "-t", "login", "--note", "a rework", "--agent", "ana")
    with live_view(box, COLUMNS="110", LINES="24") as type_until:
        assert "docs, src/a.py" in type_until("", "login, until")
