"""Run the tests of daily work a second time, with the fixture ``box`` as a member of a team that warns.

A member must behave like a lone machine, so the tests stay as they are. ``pytest -k on_member`` runs only these.
"""

from itertools import count

from tests.faults.scale import LONG
from tests.support.box import Box

_ALWAYS = (
    "tests/changes/test_with_agents.py",
    "tests/e2e/test_pull_requests.py",
    "tests/hub/guard/calls/checks/test_line_claims.py",
    "tests/hub/guard/agent_hooks/test_three_agents.py",
    "tests/hub/guard/claims/test_discarded_work.py",
    "tests/hub/guard/handovers/test_handoff.py",
    "tests/hub/guard/line_authors/test_adoption.py",
    "tests/invariants/test_command_line_model.py",
)
_IN_THE_LONG_FORM = (
    "tests/changes/test_worktrees.py",
    "tests/cli/review/test_comment.py",
    "tests/hub/guard/calls/checks/",
    "tests/hub/guard/sessions/test_true_notices.py",
    "tests/hub/guard/line_authors/test_left_over_work.py",
    "tests/hub/guard/line_authors/test_succession.py",
    "tests/isolation/split/test_split.py",
)
DAILY_WORK = _ALWAYS + _IN_THE_LONG_FORM if LONG else _ALWAYS

_numbers = count()


def join(box: Box, owner: Box) -> None:
    """Have all repositories of ``box``, also later ones, belong to a new team of ``owner``."""
    name = f"member{next(_numbers)}"
    options = ("--listen", "127.0.0.1:0", "--edits", "warn", "--remote", f"https://example.invalid/{name}", "--json")
    invitation = owner.synapse("team", "init", f"acme/{name}", "--name", "owner", *options).json()
    box.done("git", "config", "--global", "synapse.namespace", f"acme/{name}")
    box.done("synapse-git", "team", "join", invitation["url"], "--name", name, stdin=invitation["token"].encode())
