"""`land --pr` force-pushes a resolved conflict, unless the resolution has dropped pushed lines that had no conflict."""

import pytest

from tests.landing.rebases import change

CONFLICT = change(5, "theirs")
BY_HAND = "sed '/^[<=>]/d; /^theirs/d' n >new; mv new n"
TAKE_MAIN = "git checkout -q --ours n"
WAYS = {
    "rebase": ("git rebase origin/main", "git rebase --continue"),
    "pull": ("git pull --rebase origin main", "git rebase --continue"),
    "land": ("synapse-git land --rebase origin/main", "synapse-git land --rebase origin/main"),
    "cherry-pick": ("(git reset -q --hard origin/main; git cherry-pick origin/one)", "git cherry-pick --continue"),
}


@pytest.fixture
def one(project, remote):
    """A pushed worktree. Its commit changes line 5 and adds a line 16 in `n` and a lock file. It adds files too."""
    project.commit("seq 20 >n; cp n yarn.lock; git add -A; git commit -qm files; echo >other")
    project.sh("git push -q")
    script = f"{change(5, 'mine')}; awk '1; NR == 15 {{ print \"check\" }}' n >new; mv new n; cp n yarn.lock"
    root = project.branch("one", f"{script}; echo a >added; echo b >also")
    project.sh("git push -qu origin one", root)
    return root


def resolve(project, remote, root, on_main, resolution, way="rebase"):
    remote.colleague(on_main)
    start, go_on = WAYS[way]
    project.sh(f"git fetch -q; if {start}; then exit 1; fi; {resolution}; git add -A; GIT_EDITOR=true {go_on}", root)


@pytest.mark.parametrize(
    ("resolution", "way"), [*((TAKE_MAIN, way) for way in WAYS), (f"{BY_HAND}; git rm -qf added", "rebase")]
)
def test_a_resolution_that_drops_other_changes_is_not_pushed(project, remote, one, resolution, way):
    pushed = remote.branches()["one"]
    resolve(project, remote, one, CONFLICT, resolution, way)
    found = remote.land("one")
    assert (found["reason"], remote.branches()["one"]) == ("remote", pushed)
    assert f", in {'n' if resolution == TAKE_MAIN else 'added'}. " in found["detail"]
    assert "restore the lines" in found["fix"]
    shown = project.sh(found["detail"].partition("To compare: ")[2]).split("\n")
    assert "+check" in shown or "+a" in shown
    project.sh(found["fix"].partition("To replace the pushed work: ")[2])
    assert remote.branches()["one"] == project.at("one")


ORDINARY = {
    "by hand": (CONFLICT, BY_HAND),
    "main's side of the conflict": (CONFLICT, "sed '/^[<=>]/d; /^mine/d' n >new; mv new n"),
    "a line is moved": (CONFLICT, f"{BY_HAND}; grep -v check n >new; echo check >>new; mv new n"),
    "a line is adapted": (CONFLICT, f"{BY_HAND}; {change(16, 'checked')}"),
    "a new file is renamed and edited": (CONFLICT, f"{BY_HAND}; git mv added renumbered; echo c >renumbered"),
    "main has added the same line": (
        f"{CONFLICT}; awk '1; NR == 18 {{ print \"check\" }}' n >new; mv new n",
        f"{BY_HAND}; sed 16d n >new; mv new n",
    ),
    "a file without a conflict is edited": (CONFLICT, f"{BY_HAND}; sed 16d yarn.lock >new; mv new yarn.lock"),
    "main has deleted the file": ("git rm -q n", "git rm -q n"),
    "main has renamed the file": (f"{CONFLICT}; git mv n m", "sed '/^[<=>]/d' m >new; mv new m"),
    "a lock file": (f"{CONFLICT}; mv n yarn.lock; git checkout -q n", "git checkout -q --ours yarn.lock"),
}


@pytest.mark.parametrize("name", ORDINARY)
def test_an_ordinary_resolution_is_pushed(project, remote, one, name):
    resolve(project, remote, one, *ORDINARY[name])
    assert remote.land("one")["status"] == "pushed"


@pytest.mark.parametrize("commit", ["git commit -qam restore", "git commit -qa --amend --no-edit"])
def test_the_branch_is_pushed_once_the_dropped_line_is_restored(project, remote, one, commit):
    resolve(project, remote, one, CONFLICT, TAKE_MAIN)
    project.sh(f"echo more >>also; {commit}", one)
    assert remote.land("one")["reason"] == "remote"
    project.sh(f"awk '1; NR == 15 {{ print \"check\" }}' n >new; mv new n; {commit}", one)
    assert remote.land("one")["status"] == "pushed"


def test_a_line_that_an_unpushed_commit_removes_may_be_missing(project, remote, one):
    project.sh("grep -v check n >new; mv new n; git commit -qam remove", one)
    resolve(project, remote, one, CONFLICT, BY_HAND)
    assert remote.land("one")["status"] == "pushed"


@pytest.mark.parametrize("edit", ["grep -v check n >new; mv new n", "git rm -q added"])
def test_a_commit_without_a_conflict_may_be_amended_during_the_rebase(project, remote, one, edit):
    remote.colleague(change(10, "theirs"))
    project.sh("git fetch -q; GIT_SEQUENCE_EDITOR='sed -i.old s/^pick/edit/' git rebase -i origin/main", one)
    project.sh(f"{edit}; git commit -qa --amend --no-edit; git rebase --continue", one)
    assert remote.land("one")["status"] == "pushed"
