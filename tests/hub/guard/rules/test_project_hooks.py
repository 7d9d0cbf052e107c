"""Tests that a project's own Git hooks and coding-agent hooks work alongside the guard."""

import json
import re
import time

import pytest

from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess


@pytest.fixture
def agent(box, repo):
    box.done("synapse-git", "hub", "start")
    return SimulatedAgent.started(box)


def hook(box, path, body):
    box.write(path, f"#!/bin/sh\n{body}\n").chmod(0o755)


def test_a_commit_right_after_changing_hooks_path_is_still_checked(box, repo, agent):
    hook(box, ".githooks/pre-commit", f"touch {box.home}/checked")
    box.write("src/a.py", "claimed\n")
    box.done("synapse-git", "claim", "src/a.py", agent="ana")
    script = box.write("commit.sh", "git commit -am hidden", cwd=box.home)

    ran = agent.run(f"git config core.hooksPath .githooks && sh {script}", check=False).result

    assert ran.code and "ana" in ran.err
    assert (box.home / "checked").exists()
    assert agent.dry_run("git config core.hooksPath .githooks").ok
    assert "stop running: .githooks/pre-commit" in agent.dry_run("git config --unset core.hooksPath").reason
    assert "would bypass the guard" in agent.dry_run("git config --unset-all include.path").refusal
    assert agent.dry_run("git config --unset include.path team.gitconfig").ok
    (repo / ".githooks/pre-commit").unlink()
    agent.run("git config --unset core.hooksPath")
    assert not box.git("config", "core.hooksPath").out


def test_setting_hooks_path_to_its_current_value_keeps_the_projects_hooks(box, agent):
    hook(box, ".githooks/pre-commit", f"touch {box.home}/checked")
    box.done("git", "config", "core.hooksPath", ".githooks")
    box.done("synapse-git", "install")
    line = f"git config core.hooksPath '{box.done('git', 'config', 'core.hooksPath').strip()}'"
    assert "stop running" in agent.dry_run(f"{line} && git commit --allow-empty -m x").reason

    ran = agent.run('git config core.hooksPath "$(git config core.hooksPath)"')

    assert "still run from .githooks" in ran.text
    box.done("git", "commit", "--allow-empty", "-m", "x")
    assert (box.home / "checked").exists()
    assert agent.dry_run(line).decision == "allow"


def test_pre_commits_hint_works_after_the_user_has_unset_hooks_path(box, agent):
    box.done("git", "config", "core.hooksPath", ".githooks")
    box.done("synapse-git", "install")
    box.done("git", "config", "--unset", "core.hooksPath")

    ran = agent.run("git config --unset-all core.hooksPath && pre-commit install", check=False)

    assert not box.git("config", "core.hooksPath").out
    assert "run only their installer again" in ran.text


def test_disabling_hooks_is_refused_and_displacing_one_names_it(box, agent):
    hook(box, ".githooks/pre-commit", "true")
    for words in (
        "core.hooksPath /dev/null",
        "core.hooksPath ''",
        'core.hooksPath "$UNKNOWN"',
        "core.hooksPath .githooks && git config --remove-section include",
        "--global core.hooksPath .githooks",
        "--file ~/hooks.gitconfig --unset core.hooksPath",
        "--worktree core.hooksPath .githooks && git commit -m x",
    ):
        assert "would bypass the guard" in agent.dry_run(f"git config {words}").refusal, words
    assert agent.dry_run("git config --worktree core.hooksPath .githooks").ok
    hook(box, ".git/hooks/commit-msg", "true")
    box.done("synapse-git", "install")
    assert re.search("stop running: .*commit-msg", agent.dry_run("git config core.hooksPath .githooks").reason)


def test_the_advised_commit_leaves_nothing_staged_after_a_formatter_hook(box, agent):
    hook(box, ".git/hooks/pre-commit", "echo formatted >>src/a.py; git add src/a.py")
    box.write("other.txt", "by the person\n")
    agent.write("src/a.py")
    refusal = agent.run("git add -A && git commit -m mine", check=False).text
    agent.run(re.search("Commit only your own.*:  (.*)", refusal)[1])
    assert box.done("git", "status", "--porcelain").split() == ["??", "other.txt"]


@pytest.mark.parametrize(
    ("event", "entry"),
    [
        ("SessionStart", {"hooks": [{"command": "sleep 1; echo installed >>src/a.py"}]}),
        ("PreToolUse", {"matcher": "Write", "hooks": [{"command": "echo logged >>src/a.py"}]}),
    ],
)
def test_changes_written_by_an_agents_hook_go_into_its_commit(box, repo, event, entry):
    box.done("synapse-git", "agents", "install", "claude", "--user")
    settings = box.home / ".claude/settings.json"
    document = json.loads(settings.read_text())
    document["hooks"][event].append(entry)
    settings.write_text(json.dumps(document))
    box.write("earlier.txt", "by the person\n")
    # File timestamps are coarse. A file saved only milliseconds before a hook starts may have been written by the hook.
    time.sleep(0.2)
    box.done("synapse-git", "hub", "start")

    agent = SimulatedAgent.started(box, route=OwnProcess)
    agent.write("own.txt")

    reason = agent.dry_run("git restore src/a.py").reason
    assert reason and "the user's uncommitted edits" not in reason
    assert "may be the user's: src/a.py" in agent.run("synapse-git commit -m mine").result.text
    assert box.done("git", "status", "--porcelain").split() == ["??", "earlier.txt"]
