"""0.10 is newer than 0.9, although it sorts before it as text. The old program is the real 0.9.0."""

from itertools import pairwise

import pytest

from synapse_git import __version__
from synapse_git.base import hub_process
from synapse_hooks.agents import configuration
from synapse_hooks.git import hook_files
from tests.hub.team.hosts import NAMESPACE, PROMPTLY_S, Host, join, start_team
from tests.support.box import PROGRAMS
from tests.support.releases import Installation
from tests.support.waiting import until


@pytest.fixture
def old(tmp_path):
    return Installation(tmp_path / "program", "045f24a")


def hook_releases(box):
    hooks = (configuration.launcher(box.env), f"{box.cwd}/.git/hooks/prepare-commit-msg")
    return {hook_files.read(hook).release for hook in hooks}


def test_versions_are_compared_by_their_numbers():
    for earlier, later in pairwise(["", "0.9.0", "0.9.10", "0.10.0", "1.0.0"]):
        assert hub_process.is_older(earlier, than=later)
        assert not hub_process.is_older(later, than=earlier)
    assert not hub_process.is_newer("0.9.0")


def test_version_0_9_is_upgraded_and_never_replaces_the_new_hub(box, old):
    old.activate(box)
    box.cwd = box.init()
    box.done("synapse-git", "install")
    box.done("synapse-git", "agents", "install", "claude", "--user")
    assert hook_releases(box) == {"0.9.0"}

    assert f"from 0.9.0 to {__version__}" in box.run(PROGRAMS / "synapse-git", "status").err
    new_hub = box.hub_pid()
    box.done("git", "commit", "--allow-empty", "-qm", "ask the hub")
    until(lambda: hook_releases(box) == {__version__})

    box.done(old.program, "status")
    assert box.hub_pid() == new_hub


def test_an_old_owner_does_not_mistake_a_new_member_for_pre_0_7(tmp_path, old):
    """Before 0.7.0, a member could neither show a message to its user nor keep working after its removal."""
    with Host(tmp_path, "owner") as owner, Host(tmp_path, "member") as member:
        old.activate(owner)
        assert join(member, *start_team(owner)).code == 0
        until(lambda: __version__ in owner.synapse("team", "status").out, PROMPTLY_S)
        for sender, reader in ((owner, member), (member, owner)):
            sender.done("synapse-git", "send", "--to", reader.name, "hello")
            until(lambda reader=reader: "hello" in reader.synapse("inbox").out, PROMPTLY_S)
        assert "It works alone from now on" in owner.synapse("team", "remove", NAMESPACE, "member").text
