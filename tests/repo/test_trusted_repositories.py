"""The hub runs Git filters only in a repository that the user has protected on purpose."""

import shutil

import pytest

from synapse_git.base import layout
from synapse_git.client.hook_protocol import ATTENDED
from synapse_git.repo import git
from tests.hub.guard.commanding import sh
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import InstalledHooks
from tests.support.waiting import until

ADD_FILTER = "git config filter.up.clean 'tr a-z A-Z'; echo '*.up filter=up' >.git/info/attributes"
WARNING = "the hub does not run filter.up"


@pytest.fixture(autouse=True)
def as_the_boxs_hub(box, monkeypatch):
    for name in ("HOME", "XDG_STATE_HOME"):
        monkeypatch.setenv(name, box.env[name])
    monkeypatch.setenv("GIT_CONFIG_NOSYSTEM", "1")


@pytest.fixture
def set_up(box):
    (box.home / ".claude").mkdir()
    box.done("synapse-git", "setup", "--yes", cwd=box.home)


def runs_filter(root):
    """Return true if Git, started as the hub starts it, passes a file through its clean filter."""
    (root / "a.up").write_text("text\n")
    filtered = git.output(str(root), "hash-object", "a.up")
    return filtered != git.output(str(root), "hash-object", "--no-filters", "a.up")


def test_a_copy_of_a_protected_repository_runs_no_filter_until_install(box, repo):
    sh(box, repo, f"{ADD_FILTER}; cp -a . ../copy")
    copy = repo.parent / "copy"
    assert runs_filter(repo) and WARNING not in box.synapse("status").text
    assert not runs_filter(copy) and WARNING in box.synapse("status", cwd=copy).text
    box.done("synapse-git", "install", cwd=copy)
    assert runs_filter(copy) and WARNING not in box.synapse("status", cwd=copy).text


def test_trust_follows_a_rename_and_not_the_old_path(box, repo):
    sh(box, repo, f"{ADD_FILTER}; git worktree add -q ../linked")
    assert runs_filter(repo.parent / "linked")
    moved = repo.rename(repo.parent / "moved")
    shutil.copytree(moved, repo)
    assert runs_filter(moved) and not runs_filter(repo)


def test_a_new_repository_in_place_of_a_deleted_one_is_not_trusted(box, repo):
    """The file system may give the new git dir the old one's inode."""
    sh(box, repo, f"rm -rf .git/*; git init -q; {ADD_FILTER}")
    assert not runs_filter(repo)


def test_an_upgrade_keeps_the_filters_of_known_repositories_once(box, repo):
    sh(box, repo, ADD_FILTER)
    box.stop_hub()
    shutil.rmtree(box.state / "trusted")  # earlier releases kept no such records
    box.done("synapse-git", "hub", "start")
    assert runs_filter(repo)
    sh(box, repo, "cp -a . ../copy")
    box.done("synapse-git", "claim", "src/a.py", "-t", "known", cwd=repo.parent / "copy")
    box.stop_hub()
    box.done("synapse-git", "hub", "start")
    assert not runs_filter(repo.parent / "copy")


def test_a_project_that_an_agent_makes_is_protected_at_once_but_not_trusted(box, set_up):
    root = box.cwd = box.home / "app"
    root.mkdir()
    agent = SimulatedAgent.started(box, root, route=InstalledHooks)
    agent.run("git init -q && git config filter.lfs.clean 'git-lfs clean -- %f'")
    agent.write("main.py")
    assert layout.guarded_root(str(root))
    box.write("notes.txt")
    assert "notes.txt" in agent.dry_run("git clean -fd").reason
    sh(box, root, ADD_FILTER)
    # The hub installs the hooks again after this call.
    agent.run("mkdir hooks && git config core.hooksPath hooks", yes=True)
    SimulatedAgent.started(box, root, route=InstalledHooks)
    assert not runs_filter(root)


def test_setup_trusts_only_the_repository_in_which_the_user_starts_an_agent(box, set_up):
    root, other = box.init("mine"), box.init("other")
    SimulatedAgent.started(box, root, route=InstalledHooks).run(f"cd {other} && touch new")
    for place in (root, other):
        assert layout.guarded_root(str(place))
        sh(box, place, ADD_FILTER)
    assert runs_filter(root) and not runs_filter(other)


def test_an_agents_install_turns_filters_on_only_with_approval(box, set_up):
    root = box.cwd = box.home / "app"
    root.mkdir()
    agent = SimulatedAgent.started(box, root, route=InstalledHooks, env={ATTENDED: "1"})
    # Without a filter there is nothing to ask.
    agent.run("git init -q")
    agent.run("synapse-git install")
    sh(box, root, ADD_FILTER)
    agent.run_script("synapse-git install")
    assert not runs_filter(root)
    assert "filter.up (tr a-z A-Z)" in agent.dry_run("synapse-git install").reason
    agent.run("synapse-git install", yes=True)
    assert runs_filter(root)
    agent.run("synapse-git install")


def test_undo_refuses_a_filtered_file_until_install(box, repo):
    sh(box, repo, f"{ADD_FILTER}; echo ONE >a.up; git add a.up; git commit -qm up; cp -a . ../copy")
    copy = box.cwd = repo.parent / "copy"
    box.done("synapse-git", "agents", "install", "claude", "--user")
    agent = SimulatedAgent.started(box, copy)
    agent.event("UserPromptSubmit", prompt="add a line")
    agent.append("a.up", "two")
    agent.event("Stop")
    assert WARNING in box.synapse("undo", "--last").text
    assert "cannot run its filter" in box.synapse("undo", agent.name).text
    assert WARNING in box.synapse("doctor").text
    box.done("synapse-git", "install")
    until(lambda: "+TWO" in box.synapse("diff", agent.name).out)


@pytest.mark.parametrize("key", ["lfs.extension.x.clean", "lfs.customtransfer.x.path", "core.sshCommand"])
def test_git_lfs_runs_without_trust_unless_it_would_start_a_program(box, key):
    root = box.cwd = box.init()
    box.write("bin/git-lfs", "#!/bin/sh\ntr a-z A-Z\n", cwd=box.home).chmod(0o755)
    sh(box, root, "git config filter.lfs.clean 'git-lfs clean -- %f'; echo '*.up filter=lfs' >.gitattributes")
    with pytest.MonkeyPatch.context() as patched:
        patched.setenv("PATH", f"{box.home}/bin:{box.env['PATH']}")
        assert runs_filter(root)
        box.done("git", "config", key, "./program")
        assert not runs_filter(root)


def test_status_names_a_global_filter_only_where_a_file_uses_it(box):
    root = box.cwd = box.init()
    box.done("git", "config", "--global", "filter.up.clean", "tr a-z A-Z")
    assert not runs_filter(root) and WARNING not in box.synapse("status").text
    box.write(".gitattributes", "*.up filter=up\n")
    assert not runs_filter(root) and WARNING in box.synapse("status").text
