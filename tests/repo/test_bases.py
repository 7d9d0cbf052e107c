"""Finding the long-lived branches, the main branch, and the base that a branch is to be merged into."""

import pytest

from synapse_git.repo import bases, fork_points, mainlines
from synapse_git.repo.bases import BaseReason
from tests.support.box import Box

SAVE = 'save() { echo "$1" >"$1"; git add -A; git commit -qm "$1"; }; '
# main: a, b, c. release/1 leaves it at a, and develop at b. production is at a, with a commit of its own.
HISTORY = """
save a; git branch release/1; git branch production; save b; git branch develop; save c
for name in release/1 production develop; do git switch -q $name; save on-${name%/*}; done; git switch -q main
"""


@pytest.fixture(scope="module")
def _origin(tmp_path_factory):
    with Box(tmp_path_factory.mktemp("bases")) as box:
        root = box.init("origin")
        box.done("sh", "-ec", SAVE + HISTORY, cwd=root)
    return root


@pytest.fixture
def clone(box, _origin):
    box.done("git", "clone", "-q", _origin, "clone")
    box.cwd /= "clone"
    return box


def known_after(box, script):
    box.done("sh", "-ec", SAVE + script)
    return bases.read(str(box.cwd / ".git"))


def base_of(known, name="x"):
    ref = known.mainlines.refs[f"refs/heads/{name}"]
    found = known.of(ref.name, ref.commit)
    return [line.name for line in found.lines], found.why


@pytest.mark.parametrize(
    ("script", "names", "why"),
    [
        ("git switch -qc x; save x", ["main"], BaseReason.CREATED),
        ("git switch -qc x origin/release/1; save x", ["release/1"], BaseReason.UPSTREAM),
        ("git switch -qc x --no-track origin/develop; save x", ["develop"], BaseReason.CREATED),
        ("git switch -qc x $(git rev-parse origin/release/1); save x", ["release/1"], BaseReason.FORKED),
        (
            "git switch -qc x origin/main; save x; git rebase -q --onto origin/release/1 main",
            ["release/1"],
            BaseReason.FORKED,
        ),
        ("git switch -qc x; save x; git merge -q origin/release/1 -m m", ["main"], BaseReason.CREATED),
        ("git branch x; git config branch.x.synapseBase origin/develop", ["develop"], BaseReason.REMEMBERED),
        # A release that was just cut has no commit of its own, so only the reflogs tell.
        ("git switch -qc 2.x; git switch -qc x; save x", ["2.x"], BaseReason.CREATED),
        ("git switch -qc 2.x; git worktree add -q ../x -b x", ["2.x"], BaseReason.CREATED),
        ("git worktree add -q ../x -b x; sleep 0.02; git switch -qc 2.x", ["main"], None),
        ("git branch 2.x; git worktree add -q ../x -b x", ["main"], BaseReason.CREATED),
        ("git branch 2.x; git branch x $(git rev-parse main)", ["main"], BaseReason.FORKED),
        # Ties.
        (
            "git branch 2.x main~; git switch -qc x 2.x; git branch -f 2.x main; git rebase -q 2.x",
            ["2.x"],
            BaseReason.CREATED,
        ),
        ("git branch x main~", ["main", "develop"], BaseReason.FORKED),
        ("git branch 1.1.x origin/release/1; git branch x 1.1.x^0", ["1.1.x", "release/1"], BaseReason.FORKED),
        # The branch's own commits are on another long-lived branch too.
        ("git switch -qc x; save x; git branch 3.x; git branch staging", ["main"], BaseReason.CREATED),
        ("git switch -qc x --no-track origin/production; save x", ["production"], BaseReason.CREATED),
        ("git switch -qc x origin/production^0; git rebase -q main", ["main"], BaseReason.FORKED),
        ("git switch -qc x; save x; git push -qu . x:refs/heads/staging", ["main"], BaseReason.CREATED),
        # A stacked branch has the base of the stack's lowest branch.
        ("git switch -qc lower origin/develop; save l; git switch -qc x; save x", ["develop"], BaseReason.FORKED),
    ],
)
def test_a_branchs_base_is_inferred_with_its_reason(clone, script, names, why):
    found = base_of(known_after(clone, script))
    assert found == (names, why or found[1])


def test_extra_long_lived_branches_come_from_git_config_and_toml(clone):
    script = "for n in next lts-a; do git switch -qc $n main; save $n; git branch on-$n; done; git switch -q main"
    assert base_of(known_after(clone, script), "on-next")[0] == ["main"]
    clone.write(".synapse.toml", '[land]\nbases = ["lts-*"]\n')
    known = known_after(clone, "git config synapse.land.bases 'other, next'")
    assert (base_of(known, "on-next")[0], base_of(known, "on-lts-a")[0]) == (["next"], ["lts-a"])


def test_release_patterns_must_match_the_whole_branch_name(clone):
    lines = mainlines.read(str(clone.cwd / ".git"))
    releases = ["release/2.1", "1.x", "stable", "2-3-stable", "v3.9.x", "stable/4.2.x", "REL_16_STABLE", "staging"]
    others = ["v2.1-migration", "release-notes", "release/2.1-fix", "stable-sort", "123", "fix/1.x", "maintenance-page"]
    assert [name for name in (*releases, *others) if lines.is_long_lived(name)] == releases


@pytest.mark.parametrize(
    ("script", "local", "published"),
    [
        ("git switch -qc spike", "main", "origin/main"),
        ("git branch -m master", "master", "origin/main"),
        ("git remote remove origin; git branch -m trunk; git switch -qc spike", "trunk", "trunk"),
        ("git remote remove origin; git branch -m whatever", "whatever", "whatever"),
        ("git remote add up $(git remote get-url origin); git fetch -q up; git branch -qu up/main", "main", "up/main"),
    ],
)
def test_the_local_and_published_main_branches_are_found(clone, script, local, published):
    lines = known_after(clone, script).mainlines
    assert (lines.local_main, lines.main.published.short) == (local, published)


def test_a_new_commit_does_not_walk_the_graph_again(clone, monkeypatch):
    clone.done("synapse-git", "install")
    assert base_of(known_after(clone, "git switch -qc x origin/develop^0; save x"))[0] == ["develop"]
    monkeypatch.setattr(fork_points, "_first_parents", None)
    assert base_of(known_after(clone, "save y"))[0] == ["develop"]


def test_a_fork_point_beyond_the_first_listed_commits_is_found(clone, monkeypatch):
    monkeypatch.setattr(fork_points, "_LISTED_COMMITS", (2, 4, 100))
    monkeypatch.setattr(fork_points, "_MARGIN_COMMITS", 3)
    assert base_of(known_after(clone, "git branch x main~"))[0] == ["main", "develop"]


@pytest.mark.parametrize(
    ("script", "is_copy"),
    [
        ("git switch -qc x origin/develop", True),
        ("git fetch -q origin develop:x", True),
        ("git fetch -q origin develop; git branch x FETCH_HEAD", True),
        ("git switch -qc x origin/release/1; git reset -q --hard origin/develop; git pull -q origin develop", True),
        ("git switch -qc x origin/develop; save x", False),
        ("git switch -qc x origin/develop; git switch -qc y; save y; git switch -q x; git merge -q y", False),
        ("git branch x main", False),
        ("git switch -qc x origin/develop; git reflog expire --expire=all --all", False),
    ],
)
def test_a_branch_is_a_copy_if_it_only_followed_a_remote(clone, script, is_copy):
    assert known_after(clone, script).origins.is_copy("refs/heads/x") == is_copy
