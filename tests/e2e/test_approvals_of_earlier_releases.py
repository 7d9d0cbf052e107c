"""After an upgrade, an approval or a question that 0.12.1 stored is kept or asked again.

It allows no more than the user was shown.
"""

import pytest

from synapse_git import __version__
from synapse_git.client.hook_protocol import ATTENDED
from tests.simulated_agent import routes
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.outcome import Decision
from tests.support.releases import Installation

PUSH = "git push -q --force origin HEAD~1:feat"
RESTORE = "git restore src/a.py"


@pytest.mark.parametrize("allowed_by", ["0.12.1", "this release"])
def test_a_stored_question_covers_only_what_it_showed(box, tmp_path, allowed_by):
    program = Installation(tmp_path / "program", "a73a15e")
    program.activate(box)
    box.cwd = repo = box.init()
    remote, clone = repo.parent / "origin.git", repo.parent / "colleague"
    box.done("synapse-git", "install")
    box.done("synapse-git", "agents", "install", "claude", "--user")
    draft = f"""
        git init -q --bare {remote}; git remote add origin {remote}; git push -q origin HEAD
        git switch -qc feat; echo x >draft.py; git add .; git commit -qm 'my draft'; git push -qu origin feat
        git clone -q -b feat {remote} {clone}; echo mine >>src/a.py
    """
    box.done("sh", "-ec", draft)
    agent = SimulatedAgent.started(box, route=routes.OwnProcess, env={ATTENDED: "1"})
    for command in (PUSH, RESTORE):
        assert agent.begin_command(command).decision is Decision.ASK

    def allow_both():
        waiting = box.synapse("allow", "--list", "--json").json()["waiting"]
        assert len(waiting) == 2
        for call in waiting:
            box.done("synapse-git", "allow", call["id"])

    if allowed_by == "0.12.1":
        allow_both()
    box.stop_hub()
    program.upgrade()
    assert __version__ in box.done("synapse-git", "hub", "start")
    if allowed_by != "0.12.1":
        allow_both()
    box.done("sh", "-ec", "echo y >fix.py; git add .; git commit -qm 'their fix'; git push -q", cwd=clone)

    assert not agent.run(RESTORE).question
    assert "never fetched" in agent.run(PUSH, check=False).result.text
    assert box.done("git", "log", "-1", "--format=%s", "feat", cwd=remote).strip() == "their fix"
