"""Compare many pairs of commits with few Git processes, and tell whether two changes of a file are the same.

A merge, rebase or squash gives a file a new object id if main has changed other lines of it. So two changes count as
the same if they have the same "digest", which is like ``git patch-id`` for one file. A digest covers the changed lines,
one line of context, and any change of mode, but no line numbers. Git does not merge changes of adjacent lines, so a
merge without conflicts usually keeps the digest. If the file has a hunk's old lines in several places, the hunk also
says which of them it changes (see `hunk_places`).

A "span" is a pair of commits to compare. Call `in_spans` to find the changes, and then `digests`. ``repository`` must
run Git in the git dir, so that no checkout's `.gitattributes` affects the patches. Functions may raise `CheckoutError`.
"""

import hashlib
import io
import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from itertools import batched
from typing import NamedTuple

from synapse_git.base import repo_paths
from synapse_git.claimed_work.hunk_places import OldFile
from synapse_git.repo import blob_patches, commit_logs, git
from synapse_git.repo.blob_patches import SavedFile
from synapse_git.repo.file_versions import FileVersion
lazy from synapse_git.repo import text_merges

# The full ids of two commits to compare: the old side, then the new side.
type Span = tuple[str, str]

# Git compares each entry of a tree with each pathspec, so many of them cost more than they save.
_MAX_PATHSPECS = 128
# These options override the settings that would give two machines different patches.
_PATCH = ("-p", "-U1", "--full-index", "--no-ext-diff", "--no-textconv", "--diff-algorithm=myers", "--indent-heuristic")
_INDEX_LINE = re.compile(rb"^index (\w+)\.\.(\w+)", re.MULTILINE)
# Comes between a hunk's lines and its place. No line of a hunk begins with `@`.
_PLACE_MARK = b"\n@"
# How many files are in memory at once, to find the places of their hunks.
_MAX_READ_BLOBS = 64
# Git's exit status for a fatal error, as when a partial clone lacks a file's content and may not fetch it.
_LACKS_OBJECT = 128


class Change(NamedTuple):
    """A file ``before`` and ``after`` the commits of ``span``."""

    span: Span
    before: FileVersion
    after: FileVersion

    def through(self, later: Change) -> Change:
        """Return the combined change, from this change's old side to the new side of ``later``."""
        old_commit, _ = self.span
        _, new_commit = later.span
        return Change((old_commit, new_commit), self.before, later.after)

    def undone(self) -> Change:
        """Return the opposite change."""
        old_commit, new_commit = self.span
        return Change((new_commit, old_commit), self.after, self.before)


class _Blobs(NamedTuple):
    """A file's object ids before and after a change. An id is '' where the file does not exist."""

    old: str
    new: str

    @classmethod
    def of(cls, change: Change) -> _Blobs:
        return cls(change.before.oid, change.after.oid)


class _PrintedHunk(NamedTuple):
    """The ``text`` of a hunk without its ``@@`` line. It covers ``length`` old lines from the index ``start``."""

    start: int
    length: int
    text: bytes

    @classmethod
    def parse(cls, printed: bytes) -> _PrintedHunk:
        """Parse what follows a hunk's first ``@@``, such as `` -7,3 +7,4 @@``. Git leaves out a count of 1."""
        header, _, text = printed.partition(b"\n")
        first_line, _, length = header.split()[0].removeprefix(b"-").partition(b",")
        return cls(int(first_line) - 1, int(length or 1), text)

    @property
    def may_fit_elsewhere(self) -> bool:
        """Whether it has context on both sides. Any other hunk fits only at the start or the end of a file."""
        last_line = self.text.rpartition(b"\n")[2]
        return self.text.startswith(b" ") and last_line.startswith(b" ")

    def with_place(self, old_file: OldFile) -> bytes:
        place = old_file.place(self.start, self.length) if self.may_fit_elsewhere else b""
        return self.text + _PLACE_MARK + place if place else self.text


def in_spans(
    repository: git.Access, spans: Iterable[Span], paths: Collection[str] | None = None
) -> dict[Span, dict[str, Change]]:
    """Return each span's changes by path, optionally only of ``paths``. A rename counts as two files.

    Raises: `git.GitFailed`, if the repository lacks one of the commits.
    """
    found: dict[Span, dict[str, Change]] = {span: {} for span in spans}
    if not found:
        return found
    pathspecs = paths if paths and len(paths) <= _MAX_PATHSPECS else ()
    printed = _compare(repository, found, (*commit_logs.RAW_DIFF, "--always"), pathspecs)
    # For each span in order, Git prints a commit's id. With `--always` it does so even if nothing differs. Each changed
    # file follows as two fields: `:OLD_MODE MODE OLD_ID ID LETTER`, and the path. Each field ends with a NUL.
    fields = iter(repo_paths.from_bytes(printed).split("\0")[:-1])
    remaining_spans = iter(found)
    span: Span = ("", "")
    for field in fields:
        is_commit_id = not field.startswith(":")
        if is_commit_id:
            span = next(remaining_spans)
            continue
        old_mode, mode, old_oid, oid, letter = field.removeprefix(":").split()
        path = next(fields)
        if paths is None or path in paths:
            before = FileVersion(path) if letter == "A" else FileVersion(path, old_mode, old_oid)
            after = FileVersion(path) if letter == "D" else FileVersion(path, mode, oid)
            found[span][path] = Change(span, before, after)
    # Git skips a line whose first commit is missing, without an error. That span must not pass for an empty change.
    if next(remaining_spans, None):
        raise git.GitFailed("git diff-tree failed: the repository lacks a commit that it was to compare")
    return found


def digests(repository: git.Access, changes: Collection[Change]) -> dict[Change, str]:
    """Return the `digest` of each change."""
    return {change: digest(change, its_hunks) for change, its_hunks in hunks(repository, changes).items()}


def hunks(repository: git.Access, changes: Collection[Change]) -> dict[Change, list[bytes]]:
    """Return the hunks of each change, without their ``@@`` lines, but with their places.

    A binary file has no hunks. If a partial clone lacks a file's content, Git stops there. That change then has no
    hunks, and neither have the changes that the same Git process would have printed later.
    """
    # Hunks depend only on the two blobs. So if several spans change a path in the same way, compare only one of them.
    spans_by_path = defaultdict[str, dict[_Blobs, Span]](dict)
    for change in changes:
        spans_by_path[change.after.path][_Blobs.of(change)] = change.span
    hunks_by_blobs: dict[_Blobs, list[bytes]] = {}
    for paths in batched(sorted(spans_by_path), _MAX_PATHSPECS, strict=False):
        spans = {*spans_by_path[path].values() for path in paths}
        patch = _compare(repository, spans, ("-r", "--no-commit-id", *_PATCH), paths, ok=(0, _LACKS_OBJECT))
        hunks_by_blobs |= _with_places(repository, _parse_hunks(patch))
    return {change: hunks_by_blobs.get(_Blobs.of(change), []) for change in changes}


def hunks_of_blobs(
    common_dir: str, changes: Collection[Change], saved: Mapping[str, SavedFile]
) -> dict[Change, list[bytes]]:
    """Return the `hunks` of changes that need not be committed. ``saved`` has the files with uncommitted blobs, by id.

    A change is left out if a partial clone lacks one of its blobs.
    """
    patch, missing = blob_patches.between(common_dir, {*map(_Blobs.of, changes)}, saved, _PATCH)
    hunks_by_blobs = _with_places(git.offline(common_dir), _parse_hunks(patch))
    readable = [change for change in changes if missing.isdisjoint(_Blobs.of(change))]
    return {change: hunks_by_blobs.get(_Blobs.of(change), []) for change in readable}


def digest(change: Change, its_hunks: Collection[bytes]) -> str:
    """Hash a change's `hunks` and its change of mode. Return '' if the content changes but there are no hunks."""
    before, after = change.before, change.after
    changes_mode = before.mode != after.mode
    changes_only_mode = changes_mode and before.oid == after.oid
    if not its_hunks and not changes_only_mode:
        return ""
    modes = f"{before.mode}>{after.mode}" if changes_mode else ""
    return hashlib.sha256(modes.encode() + b"\n" + b"\n".join(its_hunks)).hexdigest()[:32]


def matching_digests(change: Change, its_hunks: Collection[bytes]) -> set[str]:
    """Return the digests that the same change may have had before a merge. There are none if its `digest` is ''.

    One of them names no places: the equal lines may have been added since, and 0.19.0 reports no places.
    """
    return {digest(change, its_hunks), digest(change, without_places(its_hunks))} - {""}


def without_places(its_hunks: Iterable[bytes]) -> list[bytes]:
    return [hunk.partition(_PLACE_MARK)[0] for hunk in its_hunks]


def is_merge_of(repository: git.Access, change: Change, original: Change) -> bool:
    """Return true if Git turns ``change.before`` into ``change.after`` by merging ``original``. Both must be text.

    Use this if main has changed the lines above a hunk, so that the digests differ. Each call starts Git anew.
    """
    blobs = {change.before.oid, change.after.oid, original.before.oid, original.after.oid}
    contents = dict(_read_blobs(repository, blobs))
    if contents.keys() != blobs:
        return False
    try:
        merged = text_merges.clean_merge(
            ours=contents[change.before.oid], base=contents[original.before.oid], theirs=contents[original.after.oid]
        )
    except OSError as error:
        raise git.GitFailed(f"a trial merge could not write its temporary files: {error}. Check TMPDIR") from error
    return merged == contents[change.after.oid]


def _with_places(repository: git.Access, printed: Mapping[_Blobs, list[_PrintedHunk]]) -> dict[_Blobs, list[bytes]]:
    """Return the text of each hunk, followed by its place if the old file has its old lines more than once."""
    found = {}
    pairs_by_old_blob = defaultdict[str, list[_Blobs]](list)
    for blobs, its_hunks in printed.items():
        found[blobs] = [hunk.text for hunk in its_hunks]
        if any(hunk.may_fit_elsewhere for hunk in its_hunks):
            pairs_by_old_blob[blobs.old].append(blobs)
    for old_blob, content in _read_blobs(repository, pairs_by_old_blob):
        old_file = OldFile(content)
        for blobs in pairs_by_old_blob[old_blob]:
            found[blobs] = [hunk.with_place(old_file) for hunk in printed[blobs]]
    return found


def _read_blobs(repository: git.Access, blobs: Iterable[str]) -> Iterator[tuple[str, bytes]]:
    """Yield the id and the content of each blob that the repository has."""
    for batch in batched(blobs, _MAX_READ_BLOBS, strict=False):
        lines = "".join(f"{blob}\n" for blob in batch).encode()
        printed = io.BytesIO(git.run_with_input([*repository.options, "cat-file", "--batch"], repository.env, lines))
        for blob in batch:
            # Git prints the line `ID missing`, or else the line `ID blob SIZE`, the content and a newline.
            size = printed.readline().split()[-1]
            if size.isdigit():
                yield blob, printed.read(int(size))
                printed.readline()


def _parse_hunks(patch: bytes) -> dict[_Blobs, list[_PrintedHunk]]:
    """Return the hunks of each file in a patch."""
    found = {}
    for section in patch.removesuffix(b"\n").split(b"\ndiff --git "):
        header, _, body = section.partition(b"\n@@")
        index_line = _INDEX_LINE.search(header)
        if not body or not index_line:
            continue
        # With `diff.suppressBlankEmpty`, an empty line of context lacks its leading space. Put the space back.
        body = b"\n".join(line or b" " for line in body.split(b"\n"))
        blobs = _Blobs(_object_id(index_line[1]), _object_id(index_line[2]))
        found[blobs] = [_PrintedHunk.parse(hunk) for hunk in body.split(b"\n@@")]
    return found


def _object_id(printed: bytes) -> str:
    """Decode an object id. Return '' for an id of all zeros, which Git prints for a file that does not exist."""
    return printed.decode() if printed.strip(b"0") else ""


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
