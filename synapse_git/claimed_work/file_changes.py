"""Compare many pairs of commits with few Git processes, and tell whether two changes of a file are the same.

A merge, rebase or squash gives a file a new object id if main has changed other lines of it. So two changes count as
the same if they have the same "digest", which is like ``git patch-id`` for one file. A digest covers the changed lines,
one line of context, and any change of mode, but no line numbers. Git does not merge changes of adjacent lines, so a
merge without conflicts usually keeps the digest.

Call `in_spans` to find the changes, and then `digests`. ``repository`` must run Git in the git dir, so that no
checkout's `.gitattributes` affects the patches. Functions may raise `CheckoutError`.
"""

import hashlib
import re
from collections import defaultdict
from collections.abc import Collection, Iterable
from itertools import batched
from typing import NamedTuple

from synapse_git.base import repo_paths
from synapse_git.repo import commit_logs, git
from synapse_git.repo.file_versions import FileVersion

# The full ids of two commits to compare: the old side, then the new side.
type Span = tuple[str, str]

# Git compares each entry of a tree with each pathspec, so many of them cost more than they save.
_MAX_PATHSPECS = 128
# These options override the settings that would give two machines different patches.
_PATCH = ("-p", "-U1", "--full-index", "--no-ext-diff", "--no-textconv", "--diff-algorithm=myers", "--indent-heuristic")
_BLOBS = re.compile(rb"^index (\w+)\.\.(\w+)", re.MULTILINE)
# Git's exit status for a fatal error, as when a partial clone lacks a file's content and may not fetch it.
_LACKS_OBJECT = 128


class Change(NamedTuple):
    """A file ``before`` and ``after`` the commits of ``span``."""

    span: Span
    before: FileVersion
    after: FileVersion

    def through(self, later: Change) -> Change:
        """Return the change from before this one until after ``later``."""
        return Change((self.span[0], later.span[1]), self.before, later.after)

    def undone(self) -> Change:
        """Return the opposite change."""
        return Change((self.span[1], self.span[0]), self.after, self.before)


def in_spans(
    repository: git.Access, spans: Iterable[Span], paths: Collection[str] | None = None
) -> dict[Span, dict[str, Change]]:
    """Return each span's changes by path, optionally only of ``paths``. A rename counts as two files."""
    found: dict[Span, dict[str, Change]] = {span: {} for span in spans}
    if not found:
        return found
    pathspecs = paths if paths and len(paths) <= _MAX_PATHSPECS else ()
    printed = _compare(repository, found, (*commit_logs.RAW_DIFF, "--always"), pathspecs)
    fields, remaining, span = iter(repo_paths.from_bytes(printed).split("\0")[:-1]), iter(found), ("", "")
    # Git prints a commit's id for each span, in order, and with `--always` even if nothing differs. Each changed file
    # follows as two fields: `:OLD_MODE MODE OLD_ID ID LETTER`, and the path.
    for field in fields:
        if not field.startswith(":"):
            span = next(remaining)
            continue
        old_mode, mode, old_oid, oid, letter = field.removeprefix(":").split()
        path = next(fields)
        if paths is None or path in paths:
            before = FileVersion(path) if letter == "A" else FileVersion(path, old_mode, old_oid)
            after = FileVersion(path) if letter == "D" else FileVersion(path, mode, oid)
            found[span][path] = Change(span, before, after)
    return found


def digests(repository: git.Access, changes: Collection[Change]) -> dict[Change, str]:
    """Return the `digest` of each change. It is '' for a change of content for which `hunks` finds nothing."""
    return {change: digest(change, found) for change, found in hunks(repository, changes).items()}


def hunks(repository: git.Access, changes: Collection[Change]) -> dict[Change, list[bytes]]:
    """Return the hunks of each change, without their ``@@`` lines.

    A binary file has no hunks. If a partial clone lacks a file's content, Git stops there. That change then has no
    hunks, and neither have the changes that the same Git process would have printed later.
    """
    # Hunks depend only on the old and the new blob, so one span is enough for each such pair of a path.
    spans_by_path = defaultdict[str, dict[tuple[str, str], Span]](dict)
    for change in changes:
        spans_by_path[change.after.path][change.before.oid, change.after.oid] = change.span
    by_blobs: dict[tuple[str, str], list[bytes]] = {}
    for paths in batched(sorted(spans_by_path), _MAX_PATHSPECS, strict=False):
        spans = {*spans_by_path[path].values() for path in paths}
        printed = _compare(repository, spans, ("-r", "--no-commit-id", *_PATCH), paths, ok=(0, _LACKS_OBJECT))
        by_blobs |= _parse_hunks(printed)
    return {change: by_blobs.get((change.before.oid, change.after.oid), []) for change in changes}


def digest(change: Change, its_hunks: Collection[bytes]) -> str:
    """Return the digest of a change whose `hunks` are known, or '' if it has none, unless only its mode changes."""
    before, after = change.before, change.after
    changes_only_mode = before.oid == after.oid and before.mode != after.mode
    if not (its_hunks or changes_only_mode):
        return ""
    modes = f"{before.mode}>{after.mode}" if before.mode != after.mode else ""
    return hashlib.sha256(modes.encode() + b"\n" + b"\n".join(its_hunks)).hexdigest()[:32]


def _parse_hunks(patch: bytes) -> dict[tuple[str, str], list[bytes]]:
    """Map the old and the new object id of each file in a patch to its hunks, without their headers."""
    found = {}
    for section in patch.removesuffix(b"\n").split(b"\ndiff --git "):
        header, _, body = section.partition(b"\n@@")
        if body and (blobs := _BLOBS.search(header)):
            old, new = (oid.decode() if oid.strip(b"0") else "" for oid in blobs.groups())
            # With `diff.suppressBlankEmpty`, an empty line of context lacks its leading space.
            body = b"\n".join(line or b" " for line in body.split(b"\n"))
            found[old, new] = [hunk.partition(b"\n")[2] for hunk in body.split(b"\n@@")]
    return found


def _compare(
    repository: git.Access,
    spans: Iterable[Span],
    options: Iterable[str],
    paths: Iterable[str],
    ok: Collection[int] = (0,),
) -> bytes:
    """Return the output of one ``git diff-tree`` for all ``spans``. ``ok`` has the exit statuses that are no error."""
    # Git takes the second commit of each line for the parent of the first.
    lines = "".join(f"{new} {old}\n" for old, new in spans)
    pathspecs = (f":(top,literal){path}" for path in paths)
    arguments = ["diff-tree", "--stdin", "--no-renames", *options, "--", *pathspecs]
    # Hide the index. Git would read `.gitattributes` from it, and print no hunks for a text file that is marked
    # `-diff`, as lock files often are.
    env = {**repository.env, "GIT_INDEX_FILE": ""}
    return git.run_with_input([*repository.options, *arguments], env, lines.encode(), ok=ok)
