"""Check a divided file before it is written, by methods that compare texts and know no owners."""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Sequence
from typing import NamedTuple

from synapse_git.changes import json_commas
from synapse_git.changes.scratch import scratch_directory
from synapse_git.history.lines import line_matching
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.recording.git_objects import TreeEntry
from synapse_git.history.recording.reading import has_content
from synapse_git.history.recording.working_tree import WorkingTree
from synapse_git.repo import git


class Division(NamedTuple):
    """``result`` is to have those of ``lines`` for which ``kept`` is true."""

    lines: Sequence[Line]
    kept: Sequence[bool]
    result: bytes


def against_head(tree: WorkingTree, division: Division, head: TreeEntry | None) -> str:
    """As `objection`, for lines that are changes to the version ``head``."""
    original = b"".join(line.text for line in division.lines if not line.added_by)
    if not (has_content(head, original) if head else not original):
        return "its line owners do not fit the committed version"
    return objection(tree, division)


def objection(tree: WorkingTree, division: Division) -> str:
    """Why the result cannot be trusted; '' if it can. Raises: CheckoutError."""
    base, other, whole = _versions(division)
    content = b"".join(whole)

    def comparable(texts: Sequence[bytes]) -> list[bytes]:
        return json_commas.stripped([*map(line_matching.without_end, texts)], content)

    base, other, whole, result = map(comparable, (base, other, whole, line_matching.split(division.result)))
    if Counter(result) + Counter(other) != Counter(base) + Counter(whole):
        return "its two parts together have other lines than the file"
    # Where two new functions end alike, Git may take the end of one for the other's, and so swap them.
    repeated = {
        text for version in (base, other, whole, result) for text, count in Counter(version).items() if count > 1
    }

    def unique(texts: list[bytes]) -> list[bytes]:
        return [text for text in texts if text not in repeated]

    if _merged(tree, unique(base), unique(result), unique(other)) not in (None, unique(whole)):
        return "its two parts together do not give the file"
    if _merged(tree, other, whole, base) not in (None, result):
        return "Git's three-way merge divides it differently"
    return ""


def _versions(division: Division) -> tuple[list[bytes], list[bytes], list[bytes]]:
    """The version that both parts start from, the part that the result leaves out, and the whole file."""
    base, other, whole = [], [], []
    for line, is_kept in zip(division.lines, division.kept, strict=True):
        is_present = not line.removed_by
        # A line that one writer added and the other part has removed is a common start, like a line of HEAD.
        in_base, in_other = (not line.added_by,) * 2 if is_kept == is_present else (is_kept, is_present)
        base += [line.text] * in_base
        other += [line.text] * in_other
        whole += [line.text] * is_present
    return base, other, whole


def _merged(tree: WorkingTree, base: list[bytes], ours: list[bytes], theirs: list[bytes]) -> list[bytes] | None:
    """By `git merge-file`; None if that meets a conflict. The lines have no ends."""
    with scratch_directory(tree) as folder:
        versions = {f"{folder}/ours": ours, f"{folder}/base": base, f"{folder}/theirs": theirs}
        for name, texts in versions.items():
            with open(name, "wb") as file:
                file.writelines(text + b"\n" for text in texts)
        arguments = ["-C", tree.root, "merge-file", "--stdout", *versions]
        status, merged, errors = git.ask(arguments, git.scrubbed(os.environ))
    if not 0 <= status < 128:  # up to 127, it is the number of conflicts
        raise git.GitFailed(f"git merge-file failed: {errors}")
    return None if status else merged.split(b"\n")[:-1]
