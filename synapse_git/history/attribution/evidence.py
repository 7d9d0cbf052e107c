"""Divide one change of a text file among the steps that may have made it, by comparing it with their texts. Pure.

docs/reference/history.md has the table of evidence, and docs/decisions/0024-writers-by-text.md the reasons.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Sequence
from enum import IntEnum
from functools import cache
from itertools import groupby, islice
from typing import NamedTuple

from synapse_git.history.attribution import words
from synapse_git.history.attribution.writing_steps import Kind, Reach, WritingStep
from synapse_git.history.lines import line_matching
from synapse_git.history.lines.line_matching import Hunk

# Fewer quoted words in a row, such as `return None`, can be chance. They count only if most of the hunk is quoted.
_TELLING_WORDS = 5
# A larger change is judged as a whole. Each line costs a search in each step's text.
_MAX_LINES = 5000
_MAX_ANCHORS = 32


class Evidence(IntEnum):
    """Why a step may have written some lines, weakest first.

    ``LEFTOVER``: its text fits, but it has written this file before, and most steps write a file once.
    Or it names the file, but its text does not fit.
    """

    NONE = 0
    TEST_OUTPUT = 1
    LEFTOVER = 2
    ANYTHING = 3
    MENTION = 4
    TARGET = 5
    WORDS = 6
    QUOTE = 7


class Earlier(IntEnum):
    """What a step has done to the file in an earlier change: nothing, written it, or written its own text there.

    ``WROTE_OTHERS``: it searches for files, and has probably ended, since its last write to one was a while ago.
    """

    NOTHING = 0
    WROTE = 1
    WROTE_TEXT = 2
    WROTE_OTHERS = 3


class Suspect(NamedTuple):
    """A step of the open call ``call`` that can write the file. ``number``: its place among the call's steps.

    ``standing``: the evidence against it without its text.
    """

    agent: str
    call: str
    number: int
    step: WritingStep
    standing: Evidence
    earlier: Earlier = Earlier.NOTHING

    @property
    def has_text(self) -> bool:
        """Can its text have gone into this file?"""
        return bool(self.step.text) and (self.standing > Evidence.ANYTHING or self.step.reach is Reach.SEARCHED)

    @property
    def is_done(self) -> bool:
        """A script that has written its text is done with the file, unless it also starts other programs."""
        return self.earlier is Earlier.WROTE_TEXT and self.step.reach is not Reach.UNKNOWN


class Finding(NamedTuple):
    """Who may have written some lines, and on what evidence.

    ``suspects``: all that fit equally well; none if no step has written the lines.
    ``is_whole_edit``: the one suspect has made the edit that its text describes, though no new word shows it.
    """

    suspects: tuple[Suspect, ...] = ()
    evidence: Evidence = Evidence.NONE
    is_whole_edit: bool = False

    @property
    def agents(self) -> tuple[str, ...]:
        """The suspects' agents, sorted."""
        return tuple(sorted({suspect.agent for suspect in self.suspects}))


class Piece(NamedTuple):
    """A part of a change, with who made it."""

    hunk: Hunk
    finding: Finding


def standing_of(
    step: WritingStep, path: str, root: str, *, tracked: bool, is_near: bool, destructive: bool
) -> Evidence:
    """The evidence against ``step`` for a change of the absolute ``path`` in the worktree at ``root``.

    ``is_near``: that worktree is in the step's scope. ``destructive``: the change takes work away, which a step may
    also do outside of its scope.
    """
    if step.reach is Reach.UNTRACKED:
        return Evidence.TEST_OUTPUT if is_near and not tracked else Evidence.NONE
    if step.has_target(path, "" if is_near or destructive else root):
        return Evidence.TARGET
    if step.has_mention(path, by_its_end=is_near):
        only_reads = step.kind is Kind.SCRIPT and not step.text
        return Evidence.ANYTHING if only_reads else Evidence.MENTION
    may_have_strayed = destructive and step.scope is not None and step.scope.may_stray
    if may_have_strayed and step.has_mention(path, by_its_end=True):
        return Evidence.ANYTHING
    return Evidence.ANYTHING if step.reach is not Reach.NAMED and (is_near or may_have_strayed) else Evidence.NONE


def without_text(suspects: Iterable[Suspect]) -> Finding:
    """For a file that is binary, large or deleted."""
    return _best((suspect, _standing(suspect), 0) for suspect in suspects)


def pieces(old: Sequence[bytes], new: Sequence[bytes], suspects: Sequence[Suspect]) -> list[Piece]:
    """The change from ``old`` to ``new`` in ascending pieces, each with who made it."""
    hunks = line_matching.hunks(old, new)
    is_large = sum(len(hunk.new) + hunk.end - hunk.start for hunk in hunks) > _MAX_LINES
    if is_large or not (change := _Change(old, hunks, suspects)).may_show_its_writer():
        whole = without_text(suspects)
        return [Piece(hunk, whole) for hunk in hunks]
    by_text = [piece for hunk in hunks for piece in change.by_text(hunk)]
    proven = [piece.finding for piece in by_text if piece.finding.evidence >= Evidence.WORDS]
    at_work = {suspect for finding in proven if len(finding.agents) == 1 for suspect in finding.suspects}
    return [Piece(hunk, change.settled(hunk, finding, at_work)) for hunk, finding in by_text]


def applied(old: Sequence[bytes], hunks: Iterable[Hunk]) -> list[bytes]:
    """``old`` with some of the hunks of `pieces`."""
    lines: list[bytes] = []
    done = 0
    for start, end, new in hunks:
        lines += [*old[done:start], *new]
        done = end
    return line_matching.with_ends([*lines, *old[done:]])


class _Change:
    def __init__(self, old: Sequence[bytes], hunks: Sequence[Hunk], suspects: Sequence[Suspect]) -> None:
        self._old = old
        self._suspects = suspects
        self._with_text = [suspect for suspect in suspects if suspect.has_text]
        self._hashed = cache(_hashed)
        # A line that has only moved or got another layout proves nothing, whoever quotes it.
        self._removed = {self._hashed(line) for hunk in hunks for line in old[hunk.start : hunk.end]}
        self._added = {self._hashed(line) for hunk in hunks for line in hunk.new}
        self._known_words: set[bytes] | None = None

    def may_show_its_writer(self) -> bool:
        """False if no word has changed and no step names the file, as when a script reformats a whole tree."""
        is_named = any(
            suspect.standing >= Evidence.MENTION or suspect.step.self_contained for suspect in self._suspects
        )
        return is_named or self._added != self._removed

    def by_text(self, hunk: Hunk) -> Iterator[Piece]:
        """One piece, unless the lines of ``hunk`` have several writers."""
        findings = self._quoted(hunk)
        runs = [(finding, [*run]) for finding, run in groupby(range(len(hunk.new)), findings.__getitem__)]
        if len(runs) < 2:
            yield Piece(hunk, (findings[0] if findings else None) or self._unquoted(hunk))
            return
        # The removed lines go with the new lines that are edits of them, and otherwise with the first piece.
        edits = line_matching.edited_pairs(self._old[hunk.start : hunk.end], hunk.new)
        start = hunk.start
        for finding, run in runs:
            end = next((hunk.start + at_old for at_old, at_new in edits if at_new > run[-1]), hunk.end)
            part = Hunk(start, end, hunk.new[run[0] : run[-1] + 1])
            yield Piece(part, finding or self._unquoted(part))
            start = end

    def settled(self, hunk: Hunk, finding: Finding, at_work: set[Suspect]) -> Finding:
        """``at_work``: the steps whose text is elsewhere in this change, so that they have just written the file."""
        if at_work and finding.evidence < Evidence.WORDS:
            finding = self._unquoted(hunk, at_work)
        agents = {suspect.agent for suspect in at_work}.intersection(finding.agents)
        if len(agents) != 1:
            return finding
        return finding._replace(suspects=tuple(suspect for suspect in finding.suspects if suspect.agent in agents))

    def _quoted(self, hunk: Hunk) -> list[Finding | None]:
        """For each new line, the steps that have it in their text. A line without words goes with the one above.

        In a hunk that begins with a blank line, as appended functions do, blank lines go with the line below.
        """
        lines = [*map(self._hashed, hunk.new)]
        telling = [index for index, line in enumerate(lines) if line and line not in self._removed]
        if not telling:
            return [None] * len(lines)
        above = [*map(_hashed, self._old[max(hunk.start - 1, 0) : hunk.start])]
        below = [*map(_hashed, self._old[hunk.end : hunk.end + 1])]
        scripts = [suspect for suspect in self._with_text if suspect.step.kind is not Kind.PROGRAM]
        runs = [_run_lengths([*above, *lines, *below], script.step.text)[len(above) :] for script in scripts]
        is_mostly_quoted = 2 * sum(any(lengths[index] for lengths in runs) for index in telling) > len(telling)
        least = 1 if is_mostly_quoted else _TELLING_WORDS
        findings: dict[int, Finding | None] = {}
        for index in telling:
            quoting = ((script, lengths[index]) for script, lengths in zip(scripts, runs, strict=True))
            best = _best((script, _quote(script, length), length) for script, length in quoting if length >= least)
            findings[index] = best if best.evidence is Evidence.QUOTE else None
        current = findings[telling[0]]
        by_line = [current := findings.get(index, current) for index in range(len(lines))]
        if hunk.new and not hunk.new[0].strip():
            for index in reversed(range(len(lines) - 1)):
                if not hunk.new[index].strip():
                    by_line[index] = by_line[index + 1]
        return by_line

    def _unquoted(self, hunk: Hunk, at_work: Collection[Suspect] = ()) -> Finding:
        """By the words that have changed, and without text where those do not fit."""
        old = _words(line for line in self._old[hunk.start : hunk.end] if self._hashed(line) not in self._added)
        new = _words(line for line in hunk.new if self._hashed(line) not in self._removed)
        gained, gone = ({words.hashed([word]) for word in changed} for changed in (new - old, old - new))
        anchors = self._anchors(hunk, at_work)

        def judged(suspect: Suspect) -> tuple[Suspect, Evidence, int]:
            text, is_at_work = suspect.step.text, suspect in at_work
            if suspect.has_text and _explains_words(suspect.step, hunk, gained, gone):
                is_spent = suspect.earlier is Earlier.WROTE_TEXT and not is_at_work
                return suspect, Evidence.LEFTOVER if is_spent else Evidence.WORDS, sum(word in text for word in gone)
            if self._is_foreign(hunk, suspect):
                return suspect, Evidence.NONE if is_at_work else min(_standing(suspect), Evidence.LEFTOVER), 0
            standing = max(suspect.standing, Evidence.MENTION) if is_at_work else _standing(suspect)
            if anchors and suspect.has_text and suspect.step.kind is Kind.SCRIPT and not anchors[suspect]:
                standing = min(standing, Evidence.MENTION)
            return suspect, standing, anchors[suspect]

        finding = _best(map(judged, self._suspects))
        match finding.suspects:
            # An empty file may be the middle of a write.
            case [only] if only.step.self_contained and hunk != Hunk(0, len(self._old), hunk.new[:0]):
                return finding._replace(is_whole_edit=only in anchors or finding.evidence is Evidence.TARGET)
        return finding

    def _anchors(self, hunk: Hunk, at_work: Collection[Suspect]) -> Counter[Suspect]:
        """How many pairs of words of the hunk's lines each script quotes, if it names the file.

        That decides where no word has changed, as with another operator, or a block that is cut out by its first line.
        """
        scripts = (suspect for suspect in self._with_text if suspect.step.kind is Kind.SCRIPT)
        naming = [script for script in scripts if script in at_work or _standing(script) >= Evidence.MENTION]
        if not naming:
            return Counter()
        lines = [*map(words.split, (*self._old[hunk.start : hunk.end], *hunk.new))]
        if not any(lines):
            lines = [*map(words.split, self._old[max(hunk.start - 2, 0) : hunk.end + 2])]
        pairs = (line[at : at + 2] for line in lines if line for at in range(max(len(line) - 1, 1)))
        anchors = {*map(words.hashed, islice(pairs, _MAX_ANCHORS))}
        return Counter(script for script in naming for anchor in anchors if anchor in script.step.text)

    def _is_foreign(self, hunk: Hunk, suspect: Suspect) -> bool:
        """Has the hunk a word that is neither in the step's text nor in the file, the only two that it reads?"""
        if not suspect.step.self_contained:
            return False
        if self._known_words is None:
            self._known_words = set(words.split(b"".join(self._old)))
        old = self._old[hunk.start : hunk.end]
        unknown = (word for word in _words(hunk.new) if word not in self._known_words and not word.isdigit())
        # A replacement can end inside a word, and so make a new one.
        is_edit = any(line_matching.similar_pairs(old, hunk.new))
        return not is_edit and any(words.hashed([word]) not in suspect.step.text for word in unknown)


def _explains_words(step: WritingStep, hunk: Hunk, gained: set[bytes], gone: set[bytes]) -> bool:
    """Does the step's text account for the words that ``hunk`` changes? A literal text must have the whole lines."""
    if step.is_literal:
        return bool(gained) and all(_hashed(line) in step.text for line in hunk.new)
    changed = gained or gone
    return bool(changed) and all(word in step.text for word in changed)


def _hashed(line: bytes) -> bytes:
    return words.hashed(words.split(line))


def _words(lines: Iterable[bytes]) -> Counter[bytes]:
    return Counter(words.split(b"".join(lines)))


def _run_lengths(lines: Sequence[bytes], text: bytes) -> list[int]:
    """For each line, the number of words in the longest run of whole lines around it that ``text`` has; else 0."""
    lengths = [0] * len(lines)
    first, run, at = 0, b"", -1
    for index, line in enumerate([*lines, None]):
        if line is not None and run and (longer := _find_longer(text, run, line, at)) >= 0:
            run, at = run + line, longer
            continue
        lengths[first:index] = [len(run) // words.WORD_BYTES] * (index - first)
        at = text.find(line) if line else -1
        first, run = index, line if line and at >= 0 else b""
    return lengths


def _find_longer(text: bytes, run: bytes, line: bytes, at: int) -> int:
    """Where ``text`` has ``run`` and then ``line``, or -1. It has ``run`` at ``at``, and not before."""
    return at if text.startswith(line, at + len(run)) else text.find(run + line, at)


def _quote(suspect: Suspect, length: int) -> Evidence:
    is_chance = suspect.earlier is Earlier.WROTE_TEXT and length < _TELLING_WORDS
    return Evidence.LEFTOVER if is_chance else Evidence.QUOTE


def _standing(suspect: Suspect) -> Evidence:
    if suspect.is_done or (suspect.earlier is Earlier.WROTE_OTHERS and suspect.standing is Evidence.ANYTHING):
        return Evidence.NONE
    return Evidence.ANYTHING if suspect.earlier is Earlier.WROTE_TEXT else suspect.standing


def _best(judged: Iterable[tuple[Suspect, Evidence, int]]) -> Finding:
    """Among equal evidence an edit tool comes first, then a step that has not written the file, then the best fit."""
    ranked = [
        ((evidence, suspect.step.kind is Kind.EDIT, not suspect.earlier, fit), suspect)
        for suspect, evidence, fit in judged
        if evidence
    ]
    if not ranked:
        return Finding()
    top = max(rank for rank, _ in ranked)
    return Finding(tuple(suspect for rank, suspect in ranked if rank == top), top[0])
