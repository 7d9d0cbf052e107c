"""Hooks and commands work in a sandbox like Claude Code's.

The sandbox has its own process ids, cannot use the hub's socket, and can write only in the repository.
"""

import json
import os
import shlex
import time

import pytest

from synapse_git.client import hook_protocol, hub_client
from tests.hooks.git.namespaces import needs_namespaces, sandbox
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.box import PROGRAMS
from tests.support.hooking import allowed, claim, refused


@pytest.fixture
def repo(box, repo):
    """Register the repository with the hub, as the start of an agent in it would."""
    box.done("synapse-git", "install")
    return repo


def _inside(box, line, **given):
    return box.run(*sandbox(box), "sh", "-c", line, agent="ana", **given)


@needs_namespaces
def test_sandboxed_commits_are_checked_and_leave_no_files_behind(box, repo):
    """The commits are made in a linked worktree.

    Each sandbox uses the same process ids, and yet each refusal gives its reason.
    """
    box.done("git", "worktree", "add", "-q", "../linked")
    box.cwd = repo.parent / "linked"
    claim(box, "bob", "src/b.py")
    box.write("src/a.py")
    box.write("src/b.py")
    for _ in range(2):
        refused(_inside(box, "git commit -qam x"), "src/b.py")
    assert allowed(_inside(box, "git commit -qm x src/a.py")).err == ""
    assert not [*(repo / ".git/synapse").glob("request-*")]
    assert not [path for path in (repo / ".git").rglob("*") if path.is_fifo()]


@needs_namespaces
def test_commands_work_or_name_the_required_sandbox_setting(box, repo):
    allowed(_inside(box, "synapse-git claim -t t src/a.py"))
    assert "src/a.py" in allowed(_inside(box, "synapse-git status")).out
    refused(box.synapse("claim", "src/a.py", agent="bob"), "src/a.py")
    ended = _inside(box, "synapse-git session run -- true")
    assert ended.code and "allowAllUnixSockets" in ended.err


@needs_namespaces
def test_a_sandboxed_command_is_not_mistaken_for_dead(box, repo):
    """The hub sees another pid than the command does, and looks for dead commands every two seconds."""
    status = f"{shlex.quote(str(PROGRAMS / 'synapse-git'))} status --json"
    holders = "synapse-git with runner -- synapse-git run src --"
    ended = allowed(_inside(box, f"{holders} sh -c {shlex.quote(f'sleep 2.3; {status}')}"))
    assert "runner" in ended.out
    assert "runner" not in box.synapse("status", "--json").out


@pytest.fixture
def codex(own_hub):
    return SimulatedAgent.started(own_hub, program="codex")


def _in_codex(box, codex, line, announced=None):
    """Run a call as Codex does, with a read-only git dir."""
    enter = f"mount --bind .git .git && mount -o remount,ro,bind .git && export CODEX_THREAD_ID={codex.session}"
    words = (*sandbox(box), "sh", "-c", f"{enter} && {line}")
    return codex.call("Bash", {"command": announced or line}, lambda: box.run(*words), check=False).result


@needs_namespaces
def test_codex_claims_need_a_visible_command_and_the_relay(codex):
    """A claim succeeds only if the tool call names synapse-git and ``synapse.agents.relay`` is on."""
    box = codex.box
    allowed(_in_codex(box, codex, "synapse-git claim src/a.py -t one && synapse-git checkpoint --data 1"))
    assert _in_codex(box, codex, "synapse-git claim src/b.py -t two", announced="make -C ~/synapse-git/tests").code
    box.done("git", "config", "synapse.agents.relay", "false")
    assert "escalated" in _in_codex(box, codex, "synapse-git claim src/b.py -t two").err
    [held] = box.synapse("status", "--json").json()["claims"]
    assert (held["owner"], held["paths"]) == (codex.name, ["src/a.py"])


@needs_namespaces
def test_sandboxed_codex_in_a_team_can_claim_but_not_send_text(codex):
    box = codex.box
    box.done("git", "remote", "add", "origin", "https://example.invalid/acme/api")
    box.done("synapse-git", "team", "init", "acme/api", "--listen", "127.0.0.1:0")
    allowed(_in_codex(box, codex, "synapse-git claim src/a.py -t one"))
    for line in ("send --to ana secret", "checkpoint --data secret", "claim src/b.py -t two --note secret"):
        ended = _in_codex(box, codex, f"synapse-git {line}")
        assert ended.code and "escalated" in ended.err
    assert "secret" not in box.done("synapse-git", "log", "--json")


@needs_namespaces
def test_doctor_in_codexs_sandbox_says_why_it_makes_no_test_commit(codex):
    assert "the test commit cannot run in this sandbox" in _in_codex(codex.box, codex, "synapse-git doctor").text


def _relay(box, target, body=b"", headers=()):
    """Send a request as any process in the sandbox could."""
    with hub_client.RelayedLine(f"{box.cwd}/.git/synapse/request-", str(box.state), time.monotonic() + 10) as line:
        return line.ask("POST", target, headers, body)


def _commit_hook(directory, **env):
    return hook_protocol.request("prepare-commit-msg", str(os.getpid()), str(directory), [], env, b"", "99")


def test_relayed_requests_for_other_repositories_or_routes_are_refused(box, repo):
    other = box.init("../other")
    assert _relay(box, "/v2/hooks", _commit_hook(repo)).body == b"ok"
    for target, body, headers in (
        ("/v2/hooks", _commit_hook(other), ()),
        ("/v2/hooks", _commit_hook(repo, GIT_DIR=f"{other}/.git"), ()),
        ("/v2/hooks", _commit_hook(repo, GIT_COMMON_DIR=f"{other}/.git"), ()),
        ("/v2/hooks", _commit_hook(other, GIT_DIR=f"{repo}/.git"), ()),
        ("/v2/hooks", hook_protocol.request("agent-hook", "1", str(repo), ["claude", "Stop"], {}, b"{}"), ()),
        ("/v2/worktrees", json.dumps({"worktree": "wt:" + "0" * 20, "root": str(other)}).encode(), ()),
        ("/v2/recoveries", json.dumps({"root": str(other)}).encode(), ()),
        ("/v2/web", b"{}", ()),
        ("/v2/settle", b"{}", ()),
        ("/v2/team/join", b"{}", ()),
        ("/v2/ping", b"", [("Synapse-Agent", "a\r\nContent-Length: 0")]),
    ):
        assert _relay(box, target, body, headers).status == 403, (target, body)


def test_the_hub_ignores_a_git_config_named_by_a_sandbox(box, repo):
    """Such a config could name a program, which would then run outside the sandbox.

    This config is malformed, so the request would fail if Git read it.
    """
    claim(box, "bob", "src/b.py")
    box.write("src/a.py")
    box.done("git", "add", "src/a.py")
    broken = box.write("config", "[")
    assert _relay(box, "/v2/hooks", _commit_hook(repo, GIT_CONFIG_GLOBAL=str(broken))).body == b"ok"


def test_symlinks_and_hard_links_are_not_treated_as_requests(box, repo):
    victim = box.write("victim", '["GET", "/v2/health", []]\n', cwd=box.home)
    victim.chmod(0o600)
    (repo / ".git/synapse/request-soft").symlink_to(victim)
    (repo / ".git/synapse/request-hard").hardlink_to(victim)
    assert _relay(box, "/v2/ping").status == 200
    assert (repo / ".git/synapse/request-soft").is_symlink() and victim.stat().st_nlink == 2
