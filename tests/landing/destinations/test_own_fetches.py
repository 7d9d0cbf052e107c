"""The fetches of `tidy` and `land` do not let `git push --force-with-lease` erase a colleague's commit."""

import pytest

AMEND = "git commit -q --amend -m reworded"
PUSH = "git push -q --force-with-lease"


@pytest.fixture
def hers(project, remote):
    """The id of a colleague's commit on the remote's main, on top of the user's. It has not been fetched."""
    project.commit("echo mine >mine")
    project.sh("git push -q")
    remote.colleague("echo hers >hers")
    return remote.sh("git rev-parse main")


def assert_refused(project, commit, push=PUSH, cwd=None):
    ended = project.box.run("sh", "-c", push, cwd=cwd or project.root)
    assert ended.code and f'{commit[:12]} "colleague"' in ended.text and "SYNAPSE_OVERRIDE" in ended.text, ended.text


def test_a_commit_that_tidy_has_fetched_is_dropped_only_with_the_override(project, remote, hers):
    project.sh(f"{AMEND}; synapse-git tidy")
    assert_refused(project, hers)
    remote.colleague("echo more >more")
    project.sh("synapse-git tidy --dry-run; git fetch -q")
    assert_refused(project, hers, f"git switch -q --detach; {PUSH} origin HEAD:main")
    project.sh(f"SYNAPSE_OVERRIDE=agreed {PUSH} origin HEAD:main")
    assert remote.sh("git rev-parse main") == project.at("HEAD")


def test_a_branch_that_land_has_rebased_does_not_make_a_commit_seen(project, remote, hers):
    one = project.branch("one")
    assert project.land("--pr", cwd=one, env=remote.env).code == 0
    assert "hers" in project.files("one")
    project.sh(AMEND)
    assert_refused(project, hers)


@pytest.mark.parametrize("setup", ["true", "git config core.logAllRefUpdates false; rm -r .git/logs"])
def test_a_fresh_clone_may_replace_only_what_it_has_cloned(project, remote, setup):
    project.commit("echo mine >mine")
    clone = project.root.parent / "clone"
    project.sh(f"git push -q; git clone -q {remote.root} {clone}; cd {clone}; synapse-git install; {setup}")
    remote.colleague("echo hers >hers")
    hers = remote.sh("git rev-parse main")
    project.sh(f"{AMEND}; synapse-git tidy", clone)
    assert_refused(project, hers, cwd=clone)
    project.sh(f"git cherry-pick origin/main; {PUSH}", clone)


def test_a_ref_that_our_fetch_has_created_is_unseen(project, remote, hers):
    project.sh(f"{AMEND}; git update-ref -d refs/remotes/origin/main; synapse-git tidy")
    assert_refused(project, hers, f"{PUSH} origin main")


@pytest.mark.parametrize(
    "line",
    [
        f"{AMEND}; git fetch -q; synapse-git tidy; {PUSH}",
        f"{AMEND}; synapse-git tidy; git rebase -q origin/main; {AMEND}; {PUSH}",
        f"synapse-git tidy; git pull -q; git reset -q --hard HEAD~1; {PUSH}",
        f"synapse-git tidy; synapse-git land origin/main; git reset -q --hard HEAD~1; {PUSH}",
        f"synapse-git tidy; git branch look origin/main; {AMEND}; {PUSH}",
        f"synapse-git tidy; git switch -q --detach origin/main; git reset -q --hard HEAD~1; {PUSH} origin HEAD:main",
    ],
)
def test_a_push_passes_if_the_user_has_fetched_or_had_the_commit(project, remote, hers, line):
    project.sh(line)
    assert remote.sh("git rev-parse main") == project.at("HEAD") != hers


@pytest.mark.parametrize("rewrite", [AMEND, "git rebase -q origin/main"])
@pytest.mark.parametrize(
    ("start", "target"),
    [
        ("git switch -q one", ""),
        ("git switch -qc mine origin/one", "origin HEAD:one"),
        ("git switch -q --detach origin/one", "origin HEAD:one"),
    ],
)
def test_an_ordinary_forced_push_passes_in_a_fresh_clone(project, remote, start, target, rewrite):
    project.sh("git push -q origin one", project.branch("one"))
    clone = project.root.parent / "clone"
    project.sh(f"git clone -q {remote.root} {clone}")
    remote.colleague("echo hers >hers")
    project.sh(f"synapse-git install; {start}; synapse-git tidy; {rewrite}; {PUSH} {target}", clone)
    assert remote.sh("git rev-parse one") == project.sh("git rev-parse HEAD", clone)


@pytest.mark.parametrize("rewrite", [AMEND, "git rebase -q origin/main"])
def test_an_ordinary_forced_push_passes_after_land(project, remote, hers, rewrite):
    one = project.branch("one")
    assert project.land("--pr", cwd=one, env=remote.env).code == 0
    remote.colleague("echo more >more")
    project.sh(f"synapse-git tidy; {rewrite}; {PUSH}", one)
    assert remote.sh("git rev-parse one") == project.at("one")
