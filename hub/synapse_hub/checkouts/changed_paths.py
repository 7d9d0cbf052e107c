"""Ask Git which paths a commit, a merge, an update of a reference or a push changes.

The hooks check these paths against agents' claims. A claim counts in a "tree": either in one checkout, or in the
"shared tree", which stands for all checkouts of a project.

Paths are spelled as Git spells them, relative to the root of the checkout. ``env`` is the environment in which Git
runs, and selects the repository and the index.
"""

import os
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple

from synapse_git.base import files, repo_paths
from synapse_git.base.errors import CheckoutError
from synapse_git.repo import checkout, commit_lists, git, left_markers, operations, refs, uncommitted
from synapse_git.repo.checkout import Checkout

_NAMES = ("-z", "--name-only", "--no-renames", "--no-relative", "--ignore-submodules=none")
_STAGED = ("diff-index", "--cached", *_NAMES, "--ita-invisible-in-index")
_BETWEEN = ("diff-tree", "-r", *_NAMES)
_PER_COMMIT = ("diff-tree", "--stdin", "--root", "--no-commit-id", "-r", *_NAMES)
# Two ways for `git diff-tree` to list the paths of a merge commit. In a checkout, a merge changes every file that it
# brings in, whatever the order of its parents. In the shared tree, only the files that differ from all parents count.
_DIFF_EACH_PARENT, _DIFF_ALL_PARENTS = "-m", "-c"
# Git stores the last result of its default merge strategy under this reference.
_MERGED = "AUTO_MERGE"
# Git skips a missing commit among the revisions that follow this option, such as one that it once fetched and has since
# discarded. The commits that are being checked come before it, so that they cannot pass unread.
_MAY_BE_MISSING = "--ignore-missing"


class Paths:
    """A set of paths that can quickly test whether another path overlaps any of them."""

    def __init__(self, paths: Sequence[str]) -> None:
        self._paths = frozenset(paths)
        self._above = frozenset(*repo_paths.upwards(path) for path in self._paths)

    def touch(self, path: str) -> bool:
        """Return true if the set has ``path`` itself, a path inside it, or a directory above it."""
        return path in self._above or any(above in self._paths for above in repo_paths.upwards(path))


class ChangedPaths(NamedTuple):
    """The paths that a Git operation changes.

    Attributes:
        paths: all paths that change in the checkout.
        shared: the subset that also changes in the shared tree. It omits files that a merge only takes from a parent.
    """

    paths: list[str]
    shared: list[str]


def staged(env: Mapping[str, str], merged: Sequence[str]) -> ChangedPaths:
    """Return the paths that a commit of the index would change.

    For a merge commit, ``merged`` names the parents other than ``HEAD``. A path then counts as `ChangedPaths.shared`
    only if it differs from every parent.

    Raises:
        CheckoutError: Git cannot tell.
    """
    processes = [git.GitProcess([*_STAGED, parent, "--"], env) for parent in ("HEAD", *merged)]
    answers = [process.finish() for process in processes]
    # Each answer is an exit status, the output and an error text.
    if answers[0][0] and not _resolved(env, "HEAD"):
        answers[0] = git.ask([*_STAGED, empty_tree(env), "--"], env)  # before the first commit everything is new
    paths, *others = [_split(_output(*answer)) for answer in answers]
    if not others:
        return ChangedPaths(paths, paths)
    changed_per_parent = [frozenset(changed) for changed in others]
    return ChangedPaths(paths, [path for path in paths if all(path in changed for changed in changed_per_parent)])


def staged_since(env: Mapping[str, str], commit: str) -> set[str]:
    """Return the paths in which the index differs from ``commit``. Raises: CheckoutError."""
    return set(_split(git.run([*_STAGED, commit, "--"], env)))


def is_overtaken(env: Mapping[str, str], root: str, paths: Sequence[str]) -> bool:
    """Return true if somebody else has committed since the running ``git commit FILE`` began.

    Git reads ``HEAD`` before it locks the index, and builds the commit on what it read. If another commit comes in
    between, the running commit seems to undo that commit, and would fail. ``paths`` are the paths that `staged` has
    returned for the running commit.
    """
    # `git commit FILE` uses a temporary index with this name.
    if "/next-index-" not in env.get("GIT_INDEX_FILE", ""):
        return False
    also_in_last_commit = set(paths).intersection(committed(env, ["--max-count=1", "HEAD"]))
    # A file that the command names is committed as it is on the disk. So if a file of the last commit is staged in
    # another version than the disk has, that version comes from the outdated ``HEAD``.
    arguments = ["-C", root, "ls-files", "-z", "--modified", "--others", "--", *uncommitted.specs(also_in_last_commit)]
    return bool(also_in_last_commit) and not also_in_last_commit.isdisjoint(_split(git.run(arguments, env)))


def empty_tree(env: Mapping[str, str]) -> str:
    """Return the id of the empty tree, which depends on the repository's hash algorithm."""
    return git.run(["hash-object", "-t", "tree", "/dev/null"], env).decode("ascii").strip()


def between(env: Mapping[str, str], old: str, new: str) -> list[str]:
    """Return the paths that differ between two commits. Raises: CheckoutError."""
    return _split(_output(*git.ask([*_BETWEEN, old, new, "--"], env)))


def brought_in(env: Mapping[str, str], here: Checkout, ref: str, old: str, new: str) -> ChangedPaths:
    """Return the paths that an update of ``ref`` changes through the commits that it adds or drops.

    If the update adds no commit that is new to the repository, nobody has edited anything, and the result is empty. An
    empty ``old`` stands for the present value of ``ref``.

    Raises:
        CheckoutError: Git cannot tell.
    """
    # Select the commits that no reference or reflog reaches yet, and that were not just fetched.
    new_commits = [new, _MAY_BE_MISSING, "--not", "--all", "--reflog", *_fetched(here)]
    if not _output(*commit_lists.start(git.Access(env), *new_commits, limit=1).finish()):
        return ChangedPaths([], [])
    in_checkout, in_shared = (
        _changed_by_commits(merge_option, new_commits, env) for merge_option in (_DIFF_EACH_PARENT, _DIFF_ALL_PARENTS)
    )
    old = old or _resolved(env, ref + "^{commit}")
    dropped = _changed_by_commits(_DIFF_ALL_PARENTS, [old, "--not", new], env) if old else frozenset[str]()
    differing = frozenset(between(env, old or empty_tree(env), new))
    return ChangedPaths(sorted(differing & (in_checkout | dropped)), sorted(differing & (in_shared | dropped)))


def pushed(env: Mapping[str, str], tips: Sequence[str], known: Sequence[str], remote: str) -> list[str]:
    """Return the paths that a push of ``tips`` changes, counting only the commits that ``remote`` lacks.

    The remote is taken to have the commits in ``known``, and those on its remote-tracking branches.

    Raises:
        CheckoutError: Git cannot tell.
    """
    # In `git push URL`, the remote has no name, and so no remote-tracking branches.
    tracking_branches = [f"--remotes={remote}"] if remote and not set(remote) & set("*?[:\\") else []
    revisions = [*tips, _MAY_BE_MISSING, "--not", *tracking_branches, *known]
    return sorted(_changed_by_commits(_DIFF_ALL_PARENTS, revisions, env))


def committed(env: Mapping[str, str], revisions: Sequence[str]) -> list[str]:
    """Return the paths that these commits change. For a merge, only paths that differ from all parents count.

    Raises:
        CheckoutError: Git cannot tell.
    """
    return sorted(_changed_by_commits(_DIFF_ALL_PARENTS, [_MAY_BE_MISSING, *revisions], env))


def merged_in(env: Mapping[str, str], picked: Sequence[str]) -> set[str]:
    """Return the paths that an unfinished operation, such as a merge, has taken from the commits ``picked``.

    If Git has applied a change to a renamed file, the file's new path is included.
    """
    if not picked:
        return set()
    result = _resolved(env, _MERGED)
    return {*committed(env, picked), *(between(env, "HEAD", result) if result else ())}


def staged_as_merged(env: Mapping[str, str], picked: Sequence[str]) -> set[str]:
    """Return the files that the commits ``picked`` change, and that are still staged as Git merged them.

    If Git has not recorded the result of its merge, all files of ``picked`` are returned.
    """
    result = _resolved(env, _MERGED)
    return {*committed(env, picked)} - {*(_split(git.run([*_STAGED, result, "--"], env)) if result else ())}


def as_picked(env: Mapping[str, str], git_dir: str, commit: str = "") -> frozenset[str]:
    """List the files that a running cherry-pick or rebase takes unchanged from the picked commit.

    ``commit`` is the result of the pick, or '' if the result is still in the index.

    Raises: CheckoutError.
    """
    picked = operations.picked_commit(git_dir)
    if not picked:
        return frozenset()
    differing = between(env, picked, commit) if commit else staged_since(env, picked)
    # `^HEAD` leaves out a commit that HEAD already has. Merging such a commit would change nothing, but picking it
    # again can undo later changes.
    return _changed_by_commits(_DIFF_EACH_PARENT, [f"{picked}^!", "^HEAD"], env).difference(differing)


def conflicted(directory: str) -> frozenset[str]:
    """Return the files in which the last merge, rebase or the like had conflicts, resolved or not.

    That operation may have finished. The index remembers a resolved conflict beyond the commit, until a command such as
    a switch of branches clears the record.
    """
    return frozenset(left_markers.conflicts(directory))


def in_tree(paths: Sequence[str], here: Checkout) -> list[str]:
    """Convert ``paths`` to the spelling that claims use in the checkout ``here``. Keep their number and order."""
    # A submodule has a `prefix`, which is its path in the outer checkout.
    if not paths or not (here.prefix or here.folds()):
        return list(paths)
    prefix = f"{here.prefix}/" if here.prefix else ""
    # `fold` normalises case and accents, and treats the text between NULs independently. So one call can fold all
    # paths.
    return here.fold(prefix + f"\0{prefix}".join(paths)).split("\0")


def _changed_by_commits(merge_option: str, revisions: Sequence[str], env: Mapping[str, str]) -> frozenset[str]:
    """Return the paths that the commits selected by ``revisions`` change.

    This uses plumbing commands, because unrelated Git settings can make ``git log`` fail.
    """
    listed = commit_lists.start(git.Access(env), *revisions)
    diff = git.GitProcess([*_PER_COMMIT, merge_option, "--"], env, reads=listed).finish()
    _output(*listed.finish())
    return frozenset(_split(_output(*diff)))


def _resolved(env: Mapping[str, str], name: str) -> str:
    """Return the id of the object that ``name`` refers to, or '' if there is none."""
    return git.run(["rev-parse", "--quiet", "--verify", name], env, ok=(0, 1)).decode("ascii").strip()


def _split(output: bytes) -> list[str]:
    return repo_paths.from_bytes(output[:-1]).split("\0") if output else []


def _output(status: int, output: bytes, complaint: str) -> bytes:
    if status:
        raise CheckoutError(f"git cannot tell what this changes: {complaint.removeprefix('fatal: ')}")
    return output


def _fetched(here: Checkout) -> list[str]:
    """Return the commits that the last fetch got from other repositories, even if no reference names them yet."""
    content = os.fsdecode(files.read_or_empty(f"{here.git_dir}/FETCH_HEAD"))
    lines = [line.split("\t", 2) for line in content.split("\n")]
    return [fields[0] for fields in lines if len(fields) == 3 and not _is_from_here(fields[2], here)]


def _is_from_here(source: str, here: Checkout) -> bool:
    """Return true if a source in FETCH_HEAD is this repository or one of its worktrees, as after ``git fetch .``.

    ``source`` has the form ``branch 'x' of URL``.
    """
    url = source.split("' of ", 1)[-1]
    path = os.path.join(here.root, url.removeprefix("file://"))
    # Git drops `.git` from the end of the URL, so `../api` may also mean `../api.git`. If either path is another
    # repository, the fetch counts as coming from there.
    repositories = {_repository_at(path), _repository_at(f"{path}.git")} - {None}
    return repositories == {os.path.realpath(here.common_dir)}


def _repository_at(path: str) -> str | None:
    """Return the resolved common dir of the checkout or git dir at ``path``, or None if it is neither."""
    for git_dir in (checkout.at(path), path):
        if os.path.lexists(f"{git_dir}/HEAD"):
            return os.path.realpath(checkout.shared(git_dir))
    return None


# ---- which checkouts an update of references moves ----


class RefUpdate(NamedTuple):
    """An update of ``ref`` that moves the checkout of ``git_dir`` from the commit ``old`` to ``new``.

    An empty ``old`` stands for the present value of ``ref``.
    """

    git_dir: str
    ref: str
    old: str
    new: str


def moved_checkouts(here: Checkout, lines: str) -> list[RefUpdate]:
    """Return the last update of each checkout of this repository that the updates move to another commit.

    ``lines`` has one ``OLD NEW REF`` line for each update, like the input of Git's ``reference-transaction`` hook.
    """
    return list({update.git_dir: update for update in _checkout_updates(here, lines)}.values())


def _checkout_updates(here: Checkout, lines: str) -> Iterator[RefUpdate]:
    """Yield an update for each ``OLD NEW REF`` line and each checkout whose HEAD or branch the line moves."""
    checked_out_branches = []
    for git_dir in checkout.all_git_dirs(here.common_dir) if "refs/heads/" in lines else []:
        with suppress(git.GitFailed):  # a worktree that is half made or half removed is on no branch
            checked_out_branches.append((git_dir, f"refs/heads/{refs.branch(git_dir)}"))
    for line in lines.split("\n"):
        old, _, rest = line.partition(" ")
        new, _, ref = rest.partition(" ")
        # Skip an unchanged reference, a deleted one (its new id is all zeros), and a symbolic one.
        if old == new or not new.strip("0") or new.startswith("ref:"):
            continue
        old_commit = old if old.strip("0") and not old.startswith("ref:") else ""
        if git_dir := _git_dir_of_head(here, ref):
            yield RefUpdate(git_dir, ref, old_commit, new)
        for git_dir, branch in checked_out_branches:
            if branch == ref:
                yield RefUpdate(git_dir, ref, old_commit, new)


def _git_dir_of_head(here: Checkout, ref: str) -> str:
    """Return the git dir of the checkout whose HEAD is ``ref``, or '' if ``ref`` is no checkout's HEAD.

    Git calls the HEAD of another checkout ``main-worktree/HEAD`` or ``worktrees/NAME/HEAD``.
    """
    if ref == "HEAD":
        return here.git_dir
    prefix, _, last = ref.rpartition("/")
    if last != "HEAD" or (prefix != "main-worktree" and os.path.dirname(prefix) != "worktrees"):
        return ""
    git_dir = here.common_dir if prefix == "main-worktree" else f"{here.common_dir}/{prefix}"
    return git_dir if os.path.isdir(git_dir) else ""
