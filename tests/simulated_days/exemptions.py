"""The cases that the properties deliberately do not judge. The summary counts each, to show blind spots."""

from __future__ import annotations

import enum


class Exemption(enum.Enum):
    """Each text begins with the number of its property, and then says what is counted."""

    BY_HAND = "1 marks that vanished by a person's own command"
    OWN_LINES = "1 marks that vanished by their agent's own call"
    GIVEN_UP = "1 marks that vanished after they were given up"
    APPROVED = "1 marks that a yes covered, since its question named them"
    APPROVED_UNLISTED = "1 marks that a yes covered as 'and N more'"
    GRANTED = "1 marks that a yes covered as the rest of their holder's work, as its question said"
    QUOTED = "1 marks of the person that an edit quoted and replaced"
    BUILT_ON = "1 marks of an idle agent that an edit rewrote, or of an ended one in a file that the call named"
    UNDONE = "1 marks that vanished by an undo or its reversal"
    KNOWN_COPY = "1 files that recover copied, and the person knew"
    DROPPED_BY_PUSH = "2 marks that a push dropped after they were given up"
    LIKE_A_REVERT = "2 branches called reverted whose lines were all removed"
    NOTHING_COMPARED = "3 runs that failed, and said why"
    NO_VERDICT = "3 pairs without one answer from Git, or only looked at"
    RELATED = "3 pairs elsewhere that are related, or only looked at"
    UNCERTAIN_CONFLICT = "3 conflicts that were called uncertain"
    NOT_COMPARED = "3 conflicts of a side that was called not compared"
    EITHER = "4 marks of a turn's discards, resolutions, recoveries, undos and copies"
    PUT_ASIDE = "4 marks that one call wrote and then stashed, which its turn may lack"
    UNDO_INEXACT = "4 undos judged by marks only, since more than the turn's writes changed its files"
    UNDO_REFUSED = "4 undos refused for such a turn"
    UNDO_COMMITTED = "4 marks that an undo left, since they are committed"
    UNDO_OVERTAKEN = "4 marks that an undo did not restore, since their removal is not in the diff"
    UNDO_IGNORED = "4 new ignored files that an undo left"
    UNDO_FORCED = "4 lines of others that a forced undo took from its turn's files"
    DOUBT = "4 files and changes that were in doubt, or might be, with a cause"
    ADVICE_STOPPED = "5 printed commands that ran, and then stopped"
    ADVICE_FORCED = "5 printed commands with --force, judged as the person's own"
    NEWS = "6 items of news that were left unread"
    SEVERAL_WRITERS = "7 changes that more than one writer has made"
    REWRITTEN = "7 lines in their writer's diff that an agent has since replaced"
    COPY = "7 changes that add or remove one of several copies of a line, or half of a move"
    COMMIT_REFUSED = "7 commits, splits and undos refused for a file with another's changes"
    TAKEN_ALONG = "7 changes of others that an agent may take along or leave"
    CUT_BLOCK = "7 blocks whose boilerplate was not judged further, since one of their family was cut or edited"
    ADVICE_NOT_PLAYED = "8 printed commands that were not run, since they reassign lines or branches"
    ADVICE_UNLISTED = "8 files that advice touched, and its message had as 'N more'"
    ADVICE_BY_GIT = "8 advised Git commands that move commits or stash entries"
    ADVICE_TO_UNDO = "8 marks that came back when the person undid their own removal"
    AFTER_A_DIALOG = "9 marks beyond a dialog's question that vanished from its machine, left to the first property"
    COMMITTED_ALONG = (
        "9 unnamed marks in an approved commit: left over, corrections, in doubt, or in the caller's files"
    )
