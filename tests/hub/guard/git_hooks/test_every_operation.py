"""Runs every Git operation in ``docs/reference/git.md``, and compares the outcome with that page's table.

Each operation runs twice: on a free file, and on a file that another agent has claimed.
"""

import re
from pathlib import Path
from typing import NamedTuple

import pytest

from synapse_hooks.git import install
from tests.faults.scale import variants
from tests.support.box import Box, Result
from tests.support.hooking import GIT, claim

PAGE = Path(__file__).resolve().parents[4] / "docs/reference/git.md"
FREE, HELD = "src/a.py", "src/b.py"
REFUSED, STRICT, WARNED, PASSES = "refused", "refused with `--strict`", "passes, warned", "passes"

FORK = """
git checkout -qb side; echo side >$P; git commit -qam side
git checkout -q main; echo main >docs/guide.md; git commit -qam main"""
AHEAD = "git checkout -qb side; echo side >$P; git commit -qam side; git checkout -q main"
LOOSE = """
echo x >$P; git add $P; made=$(git commit-tree -p HEAD -m x $(git write-tree)); git reset -q --hard
git tag loose $made; git config x.loose $made; git tag -d loose >/dev/null"""


CONFLICT = f"""{FORK}
git checkout -q side; echo other >docs/guide.md; git commit -qa --amend -m side; git checkout -q main
"""
SOLVE = "{ echo solved >docs/guide.md; git add docs/guide.md; }"
BRANCHES = f"{AHEAD}; git branch other"
SUBMODULE = """
git rm -q $P; git clone -q . .git/seed; git -c protocol.file.allow=always submodule --quiet add ./.git/seed $P
git commit -qm sub; cd $P; synapse-git install >/dev/null; cd - >/dev/null"""
ELSEWHERE = "git clone -q . .git/clone; echo x >.git/clone/$P; git -C .git/clone commit -qam x"


class Act(NamedTuple):
    """The shell scripts for one operation. ``$P`` is the path that they change.

    ``before`` prepares the repository before anything is claimed. Then bob makes his claim in the directory ``there``,
    and ana runs ``command``.
    """

    before: str
    command: str
    there: str = "."


ACTS = {
    "git commit -a": Act("echo x >$P", "git commit -qam x"),
    "git commit PATH": Act("echo x >$P", "git commit -qm x $P"),
    "git commit -i PATH": Act("echo x >$P", "git commit -qm x -i $P"),
    "git commit -p": Act("echo x >$P", "yes | git commit -qpm x >/dev/null"),
    "git commit --fixup": Act("echo x >$P", "git commit -qa --fixup HEAD"),
    "git commit, on a detached HEAD": Act("git checkout -q --detach; echo x >$P", "git commit -qam x"),
    "git commit -n": Act("echo x >$P", "git commit -nqam x"),
    "git commit --amend": Act("echo x >$P", "git commit -qa --amend --no-edit"),
    "git commit, in an empty repository": Act(
        "git checkout -q --orphan fresh; git rm -rq --cached .; git add $P", "git commit -qm x"
    ),
    "git merge": Act(FORK, "git merge -q --no-edit side"),
    "git merge --no-verify": Act(FORK, "git merge -q --no-edit --no-verify side"),
    "git merge A B": Act(
        f"{FORK}\ngit checkout -qb third main~1; echo 3 >third; git add .; git commit -qm third; git checkout -q main",
        "git merge -q --no-edit side third",
    ),
    "git commit, after a conflict": Act(
        f"{CONFLICT}git merge -q side >/dev/null || {SOLVE}",
        "git commit -qm merged",
    ),
    "git merge FETCH_HEAD": Act(f"{FORK}\ngit fetch -q . side", "git merge -q --no-edit FETCH_HEAD"),
    "git merge FETCH_HEAD, without local commits": Act(
        f"{ELSEWHERE}; git fetch -q .git/clone", "git merge -q --no-edit FETCH_HEAD"
    ),
    "git checkout, of a commit made by plumbing": Act(LOOSE, "git checkout -q --detach $(git config x.loose)"),
    "git reset --hard, to a commit made by plumbing": Act(LOOSE, "git reset -q --hard $(git config x.loose)"),
    "git reset, to a commit made by plumbing": Act(LOOSE, "git reset -q $(git config x.loose)"),
    "git reset --soft, to a commit made by plumbing": Act(LOOSE, "git reset -q --soft $(git config x.loose)"),
    "git pull": Act(FORK, "git pull -q --no-rebase --no-edit . side"),
    "git pull --rebase": Act(f"{FORK}\ngit checkout -q side", "git pull -q --rebase . main"),
    "git merge --squash, git commit": Act(f"{FORK}\ngit merge -q --squash side", "git commit -qm squashed"),
    "git merge --ff-only": Act(AHEAD, "git merge -q --ff-only side"),
    "git pull --ff-only": Act(AHEAD, "git pull -q --ff-only . side"),
    "git cherry-pick": Act(FORK, "git cherry-pick side"),
    "git cherry-pick --continue": Act(
        f"{CONFLICT}git cherry-pick side >/dev/null 2>&1 || {SOLVE}", "git -c core.editor=true cherry-pick --continue"
    ),
    "git cherry-pick -n, git commit": Act(f"{FORK}\ngit cherry-pick -n side", "git commit -qm x"),
    "git cherry-pick A B": Act(
        f"{FORK}\ngit checkout -q side; echo 2 >second; git add .; git commit -qm second; git checkout -q main",
        "git cherry-pick main..side",
    ),
    "git revert": Act("echo x >$P; git commit -qam x", "git revert --no-edit HEAD"),
    "git revert A B": Act(
        "echo x >$P; git commit -qam x; echo 2 >second; git add .; git commit -qm second",
        "git revert --no-edit HEAD~1 HEAD",
    ),
    "git rebase": Act(f"{FORK}\ngit checkout -q side", "git rebase -q main"),
    "git rebase --apply": Act(f"{FORK}\ngit checkout -q side", "git rebase -q --apply main"),
    "git rebase --exec": Act(f"{FORK}\ngit checkout -q side", "git rebase -q --exec true main"),
    "git rebase --autosquash": Act(
        f"{FORK}\ngit checkout -q side; echo 2 >$P; git commit -qam 'fixup! side'",
        "GIT_SEQUENCE_EDITOR=true git rebase -q -i --autosquash main",
    ),
    "git rebase --autostash": Act(
        f"{FORK}\ngit checkout -q side; echo 3 >third; git add .; git commit -qm third; echo 4 >third",
        "git rebase -q --autostash main",
    ),
    "git rebase --update-refs": Act(
        f"{FORK}\ngit checkout -q side; git branch mid; echo 2 >second; git add .; git commit -qm second",
        "git rebase -q --update-refs main",
    ),
    "git rebase --continue": Act(
        f"{CONFLICT}git checkout -q side; git rebase -q main >/dev/null 2>&1 || {SOLVE}",
        "git -c core.editor=true rebase --continue >/dev/null",
    ),
    "git rebase, without local commits": Act(AHEAD, "git rebase -q side"),
    "git am": Act(f"{FORK}\ngit format-patch -q -1 side -o .git/patches", "git am -q .git/patches/*"),
    "git am -3": Act(f"{FORK}\ngit format-patch -q -1 side -o .git/patches", "git am -q -3 .git/patches/*"),
    "git am --continue": Act(
        f"{CONFLICT}git format-patch -q -1 side -o .git/patches\n"
        f"git am -q -3 .git/patches/* >/dev/null 2>&1 || {SOLVE}",
        "git am -q --continue >/dev/null",
    ),
    "git checkout BRANCH": Act(AHEAD, "git checkout -q side"),
    "git checkout -b": Act("", "git checkout -qb other"),
    "git checkout -B": Act(AHEAD, "git checkout -q -B main side"),
    "git bisect": Act(
        "for n in 1 2 3; do echo $n >$P; git commit -qam $n; done",
        "{ git bisect start HEAD HEAD~3 && git bisect reset; } >/dev/null",
    ),
    "git reset --hard": Act(AHEAD, "git reset -q --hard side"),
    "git reset --keep": Act(AHEAD, "git reset -q --keep side"),
    "git restore": Act("echo x >$P", "git restore $P"),
    "git reset --soft": Act(AHEAD, "git reset -q --soft side"),
    "git reset --hard HEAD@{1}": Act(
        "echo x >$P; git commit -qam x; git reset -q --hard HEAD~1", "git reset -q --hard HEAD@{1}"
    ),
    "git reset --soft, git commit": Act(
        "echo x >$P; git commit -qam x; git reset -q --soft HEAD~1", "git commit -qm x"
    ),
    "git stash, git stash pop": Act("echo x >$P", "git stash -q && git stash pop -q"),
    "git stash branch": Act("echo x >$P; git stash -q", "git stash branch other >/dev/null"),
    "git worktree remove": Act("git worktree add -q linked -b other", "git worktree remove linked", "linked"),
    "git worktree add": Act(AHEAD, "git worktree add -q .git/linked side 2>/dev/null"),
    "git branch -f": Act(AHEAD, "git branch -q -f other side"),
    "git fetch . A:B": Act(BRANCHES, "git fetch -q . side:other"),
    "git push . A:B": Act(BRANCHES, "git push -q . side:other"),
    "git symbolic-ref HEAD": Act(AHEAD, "git symbolic-ref HEAD refs/heads/side"),
    "git notes add": Act("", "git notes add -m x"),
    "git replace": Act(AHEAD, "git replace side main"),
    "git tag": Act(AHEAD, "git tag mark side"),
    "git update-ref HEAD": Act(LOOSE, "git update-ref HEAD $(git config x.loose)"),
    "git update-ref BRANCH, which another worktree has": Act(
        f"git worktree add -q linked -b side; {LOOSE}", "git update-ref refs/heads/side $(git config x.loose)", "linked"
    ),
    "git fast-import": Act(
        "",
        r"""printf 'commit refs/heads/main\ncommitter A <a@example.invalid> 1 +0000\ndata 1\nx\n"""
        r"""from refs/heads/main^0\nM 100644 inline %s\ndata 1\nx\n' $P | git fast-import --quiet""",
    ),
    "git filter-branch": Act(
        "", "FILTER_BRANCH_SQUELCH_WARNING=1 git filter-branch -f --tree-filter 'echo y >'$P HEAD >/dev/null"
    ),
    "git subtree merge": Act(
        "git branch part $(git subtree split -q -P src); git rm -rq src; git commit -qm none\n"
        "git subtree add -q -P src part >/dev/null 2>&1\n"
        "git checkout -q part; echo x >${P#src/}; git commit -qam part; git checkout -q main",
        "git subtree merge -P src part >/dev/null",
    ),
    "git commit, of a submodule": Act(f"{SUBMODULE}\ngit -C $P commit -q --allow-empty -m x", "git commit -qam x"),
    "git submodule update": Act(
        f"{SUBMODULE}\necho x >$P/docs/guide.md; git -C $P commit -qam x",
        "git -c protocol.file.allow=always submodule --quiet update",
    ),
    "git replay": Act(FORK, "git replay --advance main main..side"),
    "git history fixup": Act("echo x >$P; git add $P", "git history fixup HEAD"),
    "git push": Act(
        "git init -q --bare .git/o; git remote add o .git/o; git push -q o main; echo x >$P; git commit -qam x",
        "git push -q o main",
    ),
    "git push, into a checkout": Act(
        "git config receive.denyCurrentBranch updateInstead; git clone -q . .git/clone; cd .git/clone\n"
        "echo x >$P; git commit -qam x",
        "git -C .git/clone push -q origin HEAD",
    ),
}

LATER = {"git rebase --update-refs": (2, 38), "git replay": (2, 55), "git history fixup": (2, 55)}
"""The first Git version that has each of these operations, or that performs it by itself."""

SHORT = (
    *("git commit -a", "git commit -n", "git commit --amend"),
    *("git commit, in an empty repository", "git commit, after a conflict"),
    *("git commit, of a submodule", "git merge", "git pull --rebase", "git cherry-pick", "git revert", "git rebase"),
    *("git rebase --continue", "git am", "git push, into a checkout", "git update-ref HEAD", "git fast-import"),
    *("git reset --hard, to a commit made by plumbing", "git push", "git merge --ff-only", "git checkout BRANCH"),
    *("git reset --hard", "git stash, git stash pop", "git worktree remove"),
)
"""The short run's operations. They cover each outcome, cleanup command and hook. The long run has the rest."""


class Row(NamedTuple):
    """One row of the page's table.

    ``outcome`` is what happens if another agent has claimed the changed file. ``way_out`` is the command that cleans up
    after a refusal, or ''.
    """

    outcome: str
    way_out: str


def _code(cell: str) -> str:
    found = re.fullmatch(r"`(.*)`", cell.strip())
    return found.group(1) if found else ""


def _rows() -> dict[str, Row]:
    rows = {}
    for line in PAGE.read_text().splitlines():
        if line.startswith("| `git "):
            operations, outcome, left = line.strip("| ").split(" | ")
            for operation in operations.split("; "):
                rows[_code(operation)] = Row(outcome, _code(left))
    return rows


def test_the_page_and_this_file_list_the_same_operations() -> None:
    assert set(_rows()) == set(ACTS)


def _outcome(ended: Result) -> str:
    if ended.code:
        # One command does not pass on the hook's message, and prints only "Could not rewrite".
        assert "SCOPE_CONFLICT" in ended.err or "Could not rewrite" in ended.err, ended.text
        return REFUSED
    return WARNED if "synapse-git: warning" in ended.err else PASSES


def _state(box: Box, root: Path) -> tuple[str, ...]:
    ask = (["rev-parse", "--verify", "-q", "HEAD"], ["status", "--porcelain"], ["ls-files", "-s"], ["branch", "-v"])
    return tuple(box.git(*words, cwd=root).out for words in ask)


def _perform(box: Box, unguarded: Path, act: Act, path: str, *, strict: bool) -> tuple[str, Path, tuple[str, ...]]:
    """Run ``act`` in a fresh copy of the repository. Return the outcome, the checkout and its prior state."""
    root = box.copy(unguarded, path.rpartition("/")[2])
    given = {"P": path, "PATH": box.env["PATH"]}
    box.done("sh", "-ec", act.before, cwd=root, env=given)
    install.install(str(root), box.env, strict=strict)
    claim(box, "bob", HELD, cwd=root / act.there, task=path)
    before = _state(box, root)
    ended = box.run("sh", "-c", act.command, cwd=root, env=given, agent="ana")
    return _outcome(ended), root, before


@pytest.mark.parametrize("operation", variants(ACTS, short=SHORT))
def test_the_operation_ends_as_the_page_says(box: Box, unguarded: Path, operation: str) -> None:
    """The operation is allowed on a free file. On a claimed file, outcome and cleanup are as documented."""
    if LATER.get(operation, ()) > GIT:
        pytest.skip("Git is older than that")
    row = _rows()[operation]
    # An operation that is allowed with --strict is also allowed without it.
    strict = row.outcome in (STRICT, PASSES)
    outcome, _, _ = _perform(box, unguarded, ACTS[operation], FREE, strict=strict)
    assert outcome == PASSES
    outcome, root, before = _perform(box, unguarded, ACTS[operation], HELD, strict=strict)
    assert outcome == (REFUSED if row.outcome == STRICT else row.outcome)
    if row.way_out:
        continued = operation.startswith("git commit") or "--continue" in operation
        assert _state(box, root) != before or continued
        box.done("sh", "-c", row.way_out, cwd=root)
        after = _state(box, root)
        assert after[1] == ("" if continued else before[1])
        assert after[0] == before[0] or continued
    elif outcome == REFUSED:
        assert _state(box, root) == before
