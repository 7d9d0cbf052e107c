"""What the properties let pass without a verdict. The summary counts each, so that a blind spot shows."""

from __future__ import annotations

import enum


class Exemption(enum.Enum):
    """Each text begins with the number of its property, and then says what is counted."""

    BY_HAND = "1 marks that vanished by a person's own command"
    OWN_LINES = "1 marks that vanished by their agent's own call"
    GIVEN_UP = "1 marks that vanished after they were given up"
    APPROVED = "1 marks that a yes covered, since its question named them"
    APPROVED_UNLISTED = "1 marks that a yes covered as 'and N more'"
    QUOTED = "1 marks of the person that an edit quoted and replaced"
    UNDONE = "1 marks that vanished by an undo or its reversal"
    KNOWN_COPY = "1 files that recover copied, and the person knew"
    DROPPED_BY_PUSH = "2 marks that a push dropped after they were given up"
    LIKE_A_REVERT = "2 branches called reverted whose lines were all removed"
    NOTHING_COMPARED = "3 runs that failed, and said why"
    NO_VERDICT = "3 pairs without one answer from Git, or only looked at"
    RELATED = "3 pairs elsewhere that are related, or only looked at"
    UNCERTAIN_CONFLICT = "3 conflicts that were called uncertain"
    NOT_COMPARED = "3 conflicts of a side that was called not compared"
    EITHER = "4 marks of a turn's discards, resolutions and copies"
    UNDO_INEXACT = "4 undos judged by marks only, since more than the turn's writes changed its files"
    UNDO_REFUSED = "4 undos refused for such a turn"
    UNDO_COMMITTED = "4 marks that an undo left, since they are committed"
    UNDO_OVERTAKEN = "4 marks that an undo did not restore, since their removal is not in the diff"
    UNDO_IGNORED = "4 new ignored files that an undo left"
    ADVICE_STOPPED = "5 printed commands that ran, and then stopped"
    ADVICE_FORCED = "5 printed commands with --force, judged as the person's own"
    NEWS = "6 items of news that were left unread"
    SEVERAL_WRITERS = "7 changes that more than one writer has made"
    COPY = "7 changes that add or remove one of several copies of a line"
    COMMIT_REFUSED = "7 commits refused for a file with another's changes"
