"""Tests which Git configuration the hub reads, and that it sees each change at the next hook despite its cache."""

import json
import sys
from contextlib import closing

import pytest

from synapse_git.agents import agent_tasks
from synapse_git.base import layout
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess

CHANGES = {
    "repository": "git config synapse.guard.typo 1",
    "user": "git config --global synapse.guard.typo 1",
    "a new file": "mkdir -p ~/.config/git; git config -f ~/.config/git/config synapse.guard.typo 1",
    "included": "git config -f ~/included synapse.guard.typo 1",
}


@pytest.mark.parametrize("place", CHANGES)
def test_a_changed_setting_is_seen_at_once(box, repo, place):
    (box.home / ".config/git").mkdir(parents=True, exist_ok=True)
    if place == "included":
        box.done("git", "config", "include.path", box.write("included", "", cwd=box.home))
    agent = SimulatedAgent.started(box)
    assert "typo" not in agent.heard_by_next_call()
    box.done("sh", "-c", CHANGES[place])
    assert "typo" in agent.heard_by_next_call()


PLACES = {
    "global": ({"GIT_CONFIG_GLOBAL": "{}/moved"}, "moved"),
    "system": ({"GIT_CONFIG_SYSTEM": "{}/moved", "GIT_CONFIG_NOSYSTEM": "0"}, "moved"),
    "xdg": ({"XDG_CONFIG_HOME": "{}/xdg"}, "xdg/git/config"),
}


def moved(box, text, place="global"):
    """Write ``text`` to a configuration file in a non-default place, and return the variables that select it.

    The hub runs without these variables.
    """
    variables, file = PLACES[place]
    box.write(file, text, cwd=box.home)
    return {name: value.format(box.home) for name, value in variables.items()}


def keeps_prompt(box, agent):
    agent.event("UserPromptSubmit", prompt="Write the secret plan")
    return "secret plan" in agent_tasks.of(box.env, "claude-1").task


def commits(box, **given):
    box.write("src/a.py", box.done("git", "rev-parse", "HEAD"))
    return box.git("commit", "-qam", "work", **given).code == 0


@pytest.mark.parametrize("place", PLACES)
def test_a_running_hub_reads_the_config_named_by_the_agents_environment(box, repo, place):
    box.done("synapse-git", "status")
    agent = SimulatedAgent(box, env=moved(box, '[synapse "guard"]\nshowTask = 0x0\n', place))
    assert not keeps_prompt(box, agent)
    moved(box, "", place)
    assert keeps_prompt(box, agent)


def test_the_config_location_seen_by_install_is_remembered(box, repo):
    """It applies even if neither the hub nor the agent has the variable, until `doctor --fix` resets it."""
    env = moved(box, '[synapse "guard"]\nshowTask = no\n[synapse "history"]\nexclude = *.key\n')
    assert "differ in synapse.guard.showTask" in box.synapse("doctor", env=env).out
    box.done("synapse-git", "install", env=env)
    box.stop_hub()
    box.done("synapse-git", "status")
    agent = SimulatedAgent(box)
    assert not keeps_prompt(box, agent)
    agent.run("echo 1 >a.key; echo 2 >a.txt")
    box.done("rm", "a.key", "a.txt")
    for name in ("a.key", "a.txt"):
        box.synapse("recover", name)
    assert (repo / "a.txt").exists() and not (repo / "a.key").exists()
    assert "fixed: the hub reads other" in box.synapse("doctor", "--fix").out
    assert keeps_prompt(box, agent)


def test_an_agents_config_override_can_only_tighten_the_policy(box, repo):
    identity = "[user]\nname = A\nemail = a@example.com\n"
    env = moved(box, f'{identity}[synapse "guard"]\nunclaimed = refuse\n')
    assert not commits(box, agent="ana", env=env) and not commits(box, env=env)
    assert commits(box, agent="ana")

    box.done("git", "config", "--global", "synapse.guard.unclaimed", "refuse")
    moved(box, f'{identity}[synapse "guard"]\nunclaimed = allow\n')
    box.stop_hub()
    box.done("synapse-git", "install", agent="ana", env=env)
    assert not commits(box, agent="ana", env=env)
    assert not commits(box, env=env | {"CODEX_SANDBOX": "1"})
    assert commits(box, env=env)


def test_invalid_settings_that_older_releases_accepted_refuse_no_commit(box, repo):
    env = moved(box, '[include]\npath = ~/.gitconfig\n[synapse "guard"]\nunclaimed = maybe\ntypo = 1\n')
    box.done("synapse-git", "install", env=env)
    for key in ("notify", "land.by", "land.timeout", "team.showTask", "land.typo"):
        box.done("git", "config", f"synapse.{key}", "banana")
    assert commits(box, env=env) and commits(box, agent="ana", env=env)


def test_a_nested_agent_cannot_change_the_config_location(box, repo):
    box.done("synapse-git", "agents", "install", "claude")
    box.done("git", "config", "--global", "synapse.guard.showTask", "false")
    outer = SimulatedAgent(box, route=OwnProcess)
    with closing(outer.route):
        outer.event("SessionStart", source="startup")
        (hooks,) = json.loads((repo / ".claude/settings.local.json").read_text())["hooks"]["UserPromptSubmit"]
        inner = [sys.executable, "-c", "import os, sys; os.system(sys.argv[1])", hooks["hooks"][0]["command"]]
        payload = {"session_id": "inner", "cwd": str(repo), "prompt": "Write the secret plan"}
        outer.route.run(inner, moved(box, ""), json.dumps(payload).encode())
        assert agent_tasks.of(box.env, "claude-2").task == ""


def test_aliases_and_setup_excludes_are_read_from_the_moved_config(box, repo):
    (box.home / ".claude").mkdir(exist_ok=True)
    box.done("synapse-git", "setup", "--yes")
    env = moved(box, '[alias]\nwipe = reset --hard\n[synapse "setup"]\nexclude = private\n')
    box.write("src/a.py")
    assert SimulatedAgent(box, env=env).dry_run("git wipe").refusal
    for name in ("private", "public"):
        root = box.init(f"../{name}").resolve()
        SimulatedAgent(box, root, env=env).event("SessionStart", source="startup")
        assert bool(layout.guarded_root(str(root))) == (name == "public")
