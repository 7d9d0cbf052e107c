"""Report an editable install that points the main checkout's virtualenv at a worktree's code."""

import pytest

from tests.hub.guard.agent_hooks.two_worktrees import add_worktree, agent_in

REPORT = "imports the project from the worktree"


def install(box, root, sources):
    """Write what `pip install -e` of ``sources`` leaves in the virtualenv of ``root``."""
    box.write(".venv/pyvenv.cfg", "", cwd=root)
    box.write(".venv/.gitignore", "*\n", cwd=root)
    box.write(".venv/lib/python3.11/site-packages/pip-25.dist-info/METADATA", "", cwd=root)
    box.write(".venv/lib/python3.11/site-packages/shop.pth", f"{sources}/src\n", cwd=root)


@pytest.fixture
def worktree(box, repo):
    root = repo / ".claude/worktrees/one"
    box.done("git", "worktree", "add", "-q", str(root))
    return root


def test_the_user_is_warned_once_at_the_end_of_the_turn(box, repo, worktree):
    agent = agent_in(box, worktree)
    install(box, repo, repo)
    install(box, worktree, worktree)
    assert REPORT not in agent.event("Stop").shown
    install(box, repo, worktree)
    shown = agent.event("Stop").shown
    assert f"{REPORT} {worktree}" in shown
    assert f"{repo}/.venv/bin/python -m pip install --no-deps -e {repo}\n" in f"{shown}\n"
    assert REPORT not in agent.event("Stop").shown


def test_one_command_repairs_all_projects(box, repo, worktree):
    agent = agent_in(box, worktree)
    for root in (repo, worktree):
        box.write("lib/pyproject.toml", "", cwd=root)
    install(box, repo, worktree)
    box.write(".venv/lib/python3.11/site-packages/lib.pth", f"{worktree}/lib\n")
    assert f"--no-deps -e {repo} -e {repo}/lib" in agent.event("Stop").shown


def test_the_warning_comes_even_after_a_subagents_worktree_is_removed(box, repo, worktree):
    agent = agent_in(box, repo)
    agent.run("true", agent_id="sub", cwd=str(worktree))
    install(box, repo, worktree)
    agent.event("SubagentStop", agent_id="sub", cwd=str(worktree))
    box.done("git", "worktree", "remove", str(worktree))
    assert REPORT in agent.event("Stop").shown


@pytest.mark.parametrize("tool", ["Bash", "ExitWorktree"])
def test_an_agents_removal_of_the_worktree_is_refused_once(box, repo, worktree, tool):
    agent = agent_in(box, worktree)
    install(box, repo, worktree)
    given = {"command": f"git worktree remove {worktree}"} if tool == "Bash" else {"action": "remove"}
    assert "To point it back" in agent.begin(tool, given).refusal
    assert agent.begin(tool, given).ok


@pytest.mark.parametrize("is_repaired", [False, True])
def test_after_a_refused_removal_the_user_is_warned_unless_repaired(box, repo, worktree, is_repaired):
    agent, removal = agent_in(box, repo), f"git worktree remove {worktree}"
    install(box, repo, worktree)
    assert agent.begin_command(removal).refusal
    if is_repaired:
        install(box, repo, repo)
    assert agent.begin_command(removal).ok
    agent.shell(removal)
    assert (REPORT in agent.event("Stop").shown) != is_repaired


@pytest.mark.parametrize("command", [("tidy",), ("land", "--remove", "done")])
def test_tidy_and_land_keep_the_worktree_until_the_virtualenv_is_repaired(box, repo, command):
    worktree = add_worktree(box, repo, "done")
    box.write("src/a.py", "changed\n", cwd=worktree)
    box.done("git", "commit", "-qam", "change", cwd=worktree)
    box.done("git", "merge", "-q", "done")
    install(box, repo, worktree)
    assert REPORT in box.synapse(*command).text
    assert worktree.exists()
    install(box, repo, repo)
    box.synapse(*command)
    assert not worktree.exists()
