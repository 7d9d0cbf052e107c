"""The cached reader of Git's configuration agrees with `git config` after each change."""

import pytest

from synapse_git.repo import config_places, git_config

CHANGES = """
git config --global synapse.namespace global
git config --global include.path first
git config -f ~/first include.path second
git config -f ~/second synapse.namespace nested
git config --global includeIf.gitdir:repo/.path by-directory
git config -f ~/by-directory synapse.namespace directory
git config -f ~/by-branch synapse.namespace branch && git config includeIf.onbranch:topic.path '~/by-branch'
git switch -qc topic
git switch -q main
git config extensions.worktreeConfig true
git config --worktree synapse.namespace worktree
rm .git/config.worktree ~/by-directory
"""


@pytest.fixture
def git_dir(box, monkeypatch):
    for name, value in box.env.items():
        monkeypatch.setenv(name, value)
    box.cwd = box.init()
    return str(box.cwd / ".git")


def test_each_change_is_seen_and_then_cached(box, git_dir):
    for change in CHANGES.strip().splitlines():
        box.done("sh", "-c", change)
        expected = box.done("git", "config", "synapse.namespace").strip()
        assert git_config.cached(git_dir).settings["synapse.namespace"] == expected, change
        assert git_config.cached(git_dir) is git_config.cached(git_dir)


def test_config_locations_are_remembered_per_repository_for_all_its_worktrees(box, git_dir):
    other = box.init("../other")
    box.done("git", "worktree", "add", "-q", "../linked")
    box.write("../moved", "[synapse]\nnotify\n")
    config_places.remember_persons(box.env | {"GIT_CONFIG_GLOBAL": "../moved"}, str(box.cwd))
    assert git_config.read(str(box.cwd.with_name("linked")), box.env).settings["synapse.notify"] == "true"
    assert "synapse.notify" not in git_config.read(str(other), box.env).settings


@pytest.mark.parametrize("text", ["{", '{"current": []}', '{"current": {"/a": 1, "/b": {"GIT_CONFIG_GLOBAL": 1}}}'])
def test_a_damaged_record_of_config_locations_is_ignored(box, git_dir, text):
    box.write(config_places.record_file(box.env), text)
    assert config_places.recall(box.env, git_dir) == config_places.of(box.env)
