"""Which paths a commit, a merge, an update of a reference or a push changes, by Git's own word.

Paths are what Git calls them, relative to the root of the checkout.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple

from synapse_git.base import repo_paths
from synapse_git.base.errors import CheckoutError
from synapse_git.repo import checkout, commit_lists, git, left_markers, operations, refs, uncommitted
from synapse_git.repo.checkout import Checkout

_NAMES = ("-z", "--name-only", "--no-renames", "--no-relative", "--ignore-submodules=none")
_STAGED = ("diff-index", "--cached", *_NAMES, "--ita-invisible-in-index")
_BETWEEN = ("diff-tree", "-r", *_NAMES)
_EACH = ("diff-tree", "--stdin", "--root", "--no-commit-id", "-r", *_NAMES)
# A merge changes a checkout by all that it brings, in whatever order its parents stand; a shared tree only by what it
# adds to them.
_IN_TREE, _IN_SHARED = "-m", "-c"
_MERGED = "AUTO_MERGE"  # the last result of Git's usual merge strategy


class Paths:
    """A set of paths, asked whether another one overlaps any of them."""

    def __init__(self, paths: Sequence[str]) -> None:
        self._paths = frozenset(paths)
        self._above = frozenset(above for path in self._paths for above in repo_paths.upwards(path))

    def touch(self, path: str) -> bool:
        """Does any of them lie at, beneath or above ``path``?"""
        return path in self._above or any(above in self._paths for above in repo_paths.upwards(path))


class ChangedPaths(NamedTuple):
    """``paths`` change in the checkout, ``shared`` of them in the tree that all checkouts of a project share."""

    paths: list[str]
    shared: list[str]


def staged(env: Mapping[str, str], merged: Sequence[str]) -> ChangedPaths:
    """What the index changes against ``HEAD``, and against every parent if it is a merge with the commits ``merged``.

    Raises:
        CheckoutError: Git cannot tell.
    """
    questions = [git.GitProcess([*_STAGED, parent, "--"], env) for parent in ("HEAD", *merged)]
    answers = [question.finish() for question in questions]
    if answers[0][0] and not _resolved(env, "HEAD"):
        answers[0] = git.ask([*_STAGED, empty_tree(env), "--"], env)  # before the first commit everything is new
    paths, *others = [_split(_output(*answer)) for answer in answers]
    if not others:
        return ChangedPaths(paths, paths)
    known = [frozenset(found) for found in others]
    return ChangedPaths(paths, [path for path in paths if all(path in found for found in known)])


def staged_since(env: Mapping[str, str], commit: str) -> set[str]:
    """The paths in which the index differs from ``commit``. Raises: CheckoutError."""
    return set(_split(git.run([*_STAGED, commit, "--"], env)))


def is_overtaken(env: Mapping[str, str], root: str, paths: Sequence[str]) -> bool:
    """Has another commit come in since this ``git commit FILE`` began? Then it seems to undo that one, and would fail.

    Git reads ``HEAD`` before it locks the index, and builds the commit on what it read. ``paths``: what is `staged`.
    """
    if "/next-index-" not in env.get("GIT_INDEX_FILE", ""):
        return False
    again = set(paths).intersection(committed(env, ["--max-count=1", "HEAD"]))
    # A file that the commit names goes in as it is on the disk.
    asked = ["-C", root, "ls-files", "-z", "--modified", "--others", "--", *uncommitted.specs(again)]
    return bool(again) and not again.isdisjoint(_split(git.run(asked, env)))


def empty_tree(env: Mapping[str, str]) -> str:
    """The name of the tree without entries, which depends on the repository's hash."""
    return git.run(["hash-object", "-t", "tree", "/dev/null"], env).decode("ascii").strip()


def between(env: Mapping[str, str], old: str, new: str) -> list[str]:
    """The paths that differ between two commits. Raises: CheckoutError."""
    return _split(_output(*git.ask([*_BETWEEN, old, new, "--"], env)))


def brought_in(env: Mapping[str, str], here: Checkout, ref: str, old: str, new: str) -> ChangedPaths:
    """What an update of ``ref`` changes by commits that come or go with it.

    Nothing where all commits were there already, so that nobody edits anything. ``old`` '': whatever ``ref`` is now.

    Raises:
        CheckoutError: Git cannot tell.
    """
    brought = [new, "--not", "--all", "--reflog", *_fetched(here)]
    if not _output(*commit_lists.start(git.Access(env), *brought, missing="skip", limit=1).finish()):
        return ChangedPaths([], [])
    in_tree, in_shared = (_each(kind, brought, env) for kind in (_IN_TREE, _IN_SHARED))
    old = old or _resolved(env, ref + "^{commit}")
    dropped = _each(_IN_SHARED, [old, "--not", new], env) if old else frozenset[str]()
    differing = frozenset(between(env, old or empty_tree(env), new))
    return ChangedPaths(sorted(differing & (in_tree | dropped)), sorted(differing & (in_shared | dropped)))


def pushed(env: Mapping[str, str], tips: Sequence[str], known: Sequence[str], remote: str) -> list[str]:
    """What commits of ``tips`` change that ``remote`` does not have, by its branches as last seen and ``known``.

    Raises:
        CheckoutError: Git cannot tell.
    """
    # A remote without a name is given by its URL, and has no branches here.
    seen = [f"--remotes={remote}"] if remote and not set(remote) & set("*?[:\\") else []
    return sorted(_each(_IN_SHARED, [*tips, "--not", *seen, *known], env))


def committed(env: Mapping[str, str], revisions: Sequence[str]) -> list[str]:
    """What these commits change; of a merge what it adds to its parents.

    Raises:
        CheckoutError: Git cannot tell.
    """
    return sorted(_each(_IN_SHARED, revisions, env))


def merged_in(env: Mapping[str, str], picked: Sequence[str]) -> set[str]:
    """What an operation that is under way has taken over from ``picked``, also into files that were renamed."""
    if not picked:
        return set()
    result = _resolved(env, _MERGED)
    return {*committed(env, picked), *(between(env, "HEAD", result) if result else ())}


def staged_as_merged(env: Mapping[str, str], picked: Sequence[str]) -> set[str]:
    """The files of ``picked`` over which nobody has staged anything since, as far as Git can tell."""
    result = _resolved(env, _MERGED)
    return {*committed(env, picked)} - {*(_split(git.run([*_STAGED, result, "--"], env)) if result else ())}


def as_picked(env: Mapping[str, str], git_dir: str, commit: str = "") -> frozenset[str]:
    """List the files that a running pick or rebase takes from the picked commit exactly as they are there.

    A commit that HEAD already has does not count: a merge would bring nothing, but a pick can undo later work.
    ``commit``: the result of the pick, or '' if that is still in the index. Raises: CheckoutError.
    """
    picked = operations.picked_commit(git_dir)
    if not picked:
        return frozenset()
    differing = between(env, picked, commit) if commit else staged_since(env, picked)
    return _each(_IN_TREE, [f"{picked}^!", "^HEAD"], env).difference(differing)


def conflicted(directory: str) -> frozenset[str]:
    """Where a merge, rebase or the like that is under way met conflicts, resolved or not."""
    return frozenset(left_markers.conflicts(directory))


def in_tree(paths: Sequence[str], here: Checkout) -> list[str]:
    """``paths`` as the claims of the tree of ``here`` spell them: same number, same order."""
    if not paths or not (here.prefix or here.folds()):
        return list(paths)
    prefix = f"{here.prefix}/" if here.prefix else ""
    # Folding knows no path: it treats each stretch between NULs as if that stood alone.
    return here.fold(prefix + f"\0{prefix}".join(paths)).split("\0")


def _each(kind: str, revisions: Sequence[str], env: Mapping[str, str]) -> frozenset[str]:
    """The paths that commits change, by plumbing: ``git log`` stumbles over settings that are of no concern."""
    # Git keeps no list of what it was told to fetch and may since have thrown away.
    listed = commit_lists.start(git.Access(env), *revisions, missing="skip")
    found = git.GitProcess([*_EACH, kind, "--"], env, reads=listed).finish()
    _output(*listed.finish())
    return frozenset(_split(_output(*found)))


def _resolved(env: Mapping[str, str], name: str) -> str:
    """The object that ``name`` stands for, '' if there is none."""
    return git.run(["rev-parse", "--quiet", "--verify", name], env, ok=(0, 1)).decode("ascii").strip()


def _split(output: bytes) -> list[str]:
    return repo_paths.from_bytes(output[:-1]).split("\0") if output else []


def _output(status: int, output: bytes, complaint: str) -> bytes:
    if status:
        raise CheckoutError(f"git cannot tell what this changes: {complaint.removeprefix('fatal: ')}")
    return output


def _fetched(here: Checkout) -> list[str]:
    """The commits that the last fetch brought: made elsewhere, even where no reference names them yet."""
    try:
        with open(f"{here.git_dir}/FETCH_HEAD", "rb") as file:
            lines = [os.fsdecode(line.rstrip(b"\n")).split("\t", 2) for line in file]
    except OSError:
        return []
    return [fields[0] for fields in lines if len(fields) == 3 and not _is_from_here(fields[2], here)]


def _is_from_here(source: str, here: Checkout) -> bool:
    """Does ``branch 'x' of URL`` name this repository or one of its worktrees, as after ``git fetch .``?

    Git drops ``.git`` from the end of the URL, so ``../api`` may also mean ``../api.git``. If one of the two is
    another repository, the fetch counts as coming from there.
    """
    url = source.split("' of ", 1)[-1]
    path = os.path.join(here.root, url.removeprefix("file://"))
    repositories = {_repository_at(path), _repository_at(f"{path}.git")} - {None}
    return repositories == {os.path.realpath(here.common_dir)}


def _repository_at(path: str) -> str | None:
    """The real common dir of the checkout or git dir at ``path``, or None if it is neither."""
    for git_dir in (checkout.at(path), path):
        if os.path.lexists(f"{git_dir}/HEAD"):
            return os.path.realpath(checkout.shared(git_dir))
    return None


# ---- which checkouts an update of references moves ----


class RefUpdate(NamedTuple):
    """``ref`` goes from ``old`` ('': whatever it is now) to ``new``, which moves the checkout of ``git_dir``."""

    git_dir: str
    ref: str
    old: str
    new: str


def moved_checkouts(here: Checkout, lines: str) -> list[RefUpdate]:
    """Of ``OLD NEW REF`` lines the last for each checkout of this repository that gets another commit."""
    return list({update.git_dir: update for update in _concerning(here, lines)}.values())


def _concerning(here: Checkout, lines: str) -> Iterator[RefUpdate]:
    standing = []
    for git_dir in checkout.all_git_dirs(here.common_dir) if "refs/heads/" in lines else []:
        with suppress(git.GitFailed):  # a worktree that is half made or half removed is on no branch
            standing.append((git_dir, f"refs/heads/{refs.branch(git_dir)}"))
    for line in lines.split("\n"):
        old, _, rest = line.partition(" ")
        new, _, ref = rest.partition(" ")
        if old == new or not new.strip("0") or new.startswith("ref:"):
            continue
        known = old if old.strip("0") and not old.startswith("ref:") else ""
        if git_dir := _headed(here, ref):
            yield RefUpdate(git_dir, ref, known, new)
        for git_dir, branch in standing:
            if branch == ref:
                yield RefUpdate(git_dir, ref, known, new)


def _headed(here: Checkout, ref: str) -> str:
    """The git dir of the checkout whose HEAD is called ``ref`` here, '' if that is none."""
    if ref == "HEAD":
        return here.git_dir
    owner, _, last = ref.rpartition("/")
    if last != "HEAD" or (owner != "main-worktree" and os.path.dirname(owner) != "worktrees"):
        return ""
    found = here.common_dir if owner == "main-worktree" else f"{here.common_dir}/{owner}"
    return found if os.path.isdir(found) else ""
