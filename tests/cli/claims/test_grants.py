"""Commands warn when a claim protects less than the user would expect."""

import pytest

from synapse_git.repo import tracked_file
from tests.simulated_agent.agent import SimulatedAgent

GRANTS = ("run src -- true", "claim src --json", "claim docs --for-edit")


def test_every_claiming_command_restores_a_deleted_hook(box, repo):
    hook = repo / ".git/hooks/prepare-commit-msg"
    for grant in GRANTS:
        hook.unlink()
        assert "It is back now" in box.synapse(*grant.split()).err and hook.exists()


def test_every_claiming_command_warns_if_no_hooks_are_installed(box):
    root = box.init()
    for grant in GRANTS:
        assert "synapse-git install" in box.synapse(*grant.split(), cwd=root).err


def test_a_claim_names_the_holder_in_another_worktree(box, repo):
    box.done("git", "worktree", "add", "-q", "../second")
    box.done("synapse-git", "claim", "src/a.py", agent="ana")
    second = repo.parent / "second"
    assert "ana" not in box.synapse("claim", "src/b.py", agent="bob", cwd=second).err
    granted = box.synapse("claim", "src", agent="bob", cwd=second)
    assert granted.code == 0 and "ana also holds src/a.py" in granted.err and "--shared" in granted.err


def test_a_clone_outside_its_team_warns_until_silenced_or_joined(box, repo):
    box.write(".synapse.toml", '[team]\nnamespace = "acme/api"\n')
    warning = "not in the team acme/api"
    commands = ("run src -- true", "with db -- true", "check src", "status", "doctor")
    for line in (*(f"synapse-git {command}" for command in commands), "git commit --allow-empty -m empty"):
        ended = box.run(*line.split())
        assert ended.code == (1 if line.endswith("doctor") else 0), ended.text
        assert ended.text.count(warning) == 1, ended.text

    box.done("git", "config", "synapse.team.remind", "false")
    assert box.synapse("check", "src").err == ""
    box.done("git", "config", "--unset", "synapse.team.remind")

    started = box.synapse("team", "init", "acme/api", "--listen", "127.0.0.1:0", "--remote", "/upstream.git")
    assert '[team]\n  namespace = "acme/api"' in started.out
    advice = box.synapse("check", "src").err.partition("To join it: ")[2].partition("    ")[0]
    box.done("sh", "-c", advice)
    assert warning not in box.synapse("check", "src").err


@pytest.mark.parametrize("entry", [b"", b"namespace = 7", b'name = "acme"'])
def test_an_invalid_team_entry_is_a_remark_not_an_error(entry):
    tracked = tracked_file.read_content(b"[team]\n" + entry, ".synapse.toml")
    assert not tracked.errors and "names no team" in tracked.remarks[0]


def test_status_says_that_codex_has_not_trusted_the_hooks(box, repo):
    box.write(".codex/config.toml", "", cwd=box.home)
    assert "trusted" not in box.synapse("status").out
    box.done("synapse-git", "agents", "install", "codex", "--user")
    assert "has not trusted our hooks" in box.synapse("status").out
    SimulatedAgent.started(box, program="codex")  # an option of Codex runs hooks without that trust
    assert "trusted" not in box.synapse("status").out
