"""A command that silently ends the user's unfinished merge or revert needs approval.

The test runs each command with the real Git to find out whether it ends the operation.
"""

import pytest

from tests.simulated_agent.agent import SimulatedAgent

COMMANDS = [
    "git reset",
    "git reset HEAD --",
    "git reset --hard",
    "git reset src/a.py",
    "git reset HEAD -- .",
    "git checkout",
    "git checkout HEAD",
    "git checkout HEAD src/a.py",
]


@pytest.mark.parametrize(("verb", "target"), [("merge", "--no-ff side"), ("revert", "HEAD")])
def test_a_command_asks_exactly_if_it_ends_the_users_merge_or_revert(box, repo, verb, target):
    save = 'save() { echo "$1" >"$1.txt"; git add .; git commit -qm "$1"; }'
    box.done("sh", "-ec", f"{save}; save one; git switch -qc side; save two; git switch -q -")
    agent = SimulatedAgent.started(box)
    for command in (*COMMANDS, f"git {verb} --quit"):
        box.done("sh", "-ec", f"git reset -q --hard; git clean -qf; git {verb} --no-commit {target}")
        asks = f"the {verb} that the user is in the middle of" in agent.dry_run(command).question
        box.done("sh", "-ec", command)
        has_ended = box.run("git", "rev-parse", "--verify", f"{verb.upper()}_HEAD").code != 0
        assert asks == has_ended, command
