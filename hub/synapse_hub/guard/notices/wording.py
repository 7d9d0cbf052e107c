"""Turn a queued notice into text, at the moment when it is delivered to an agent.

A notice can wait for a long time, and be out of date by then. For example, the user may have reversed the undo that it
reports. So a notice is first checked against the current state, and only what is still true is worded.
"""

import os
from collections.abc import Sequence
from typing import assert_never

from synapse_git.base import path_lists, repo_paths, texts
from synapse_git.changes.turns import undo_reversals
from synapse_git.changes.turns.file_versions import FileVersions
from synapse_git.changes.undo_stack import reasons, standing_undos
from synapse_git.history.recording.by_git import committed_lines
from synapse_git.history.recording.recorder import Recorder
from synapse_git.history.storage import turns
from synapse_git.history.storage.records import EntryKind
from synapse_git.history.storage.store import Stored
from synapse_git.repo import checkout, commit_lists, refs
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.claims.lifetime import after_undo, move_notices
from synapse_hub.guard.line_authors.checkouts import Checkouts
from synapse_hub.guard.line_authors.work_owners import WorkOwners
from synapse_hub.guard.notices import commit_loss_reports, line_notices, loss_wording
from synapse_hub.guard.sessions import notice_kinds as kinds
from synapse_hub.guard.sessions.notices import NoticeText
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.service.services import Services

_MAX_UNDONE_FILES = 10
_MAX_NAMED_SWAPS = 3


def render(
    services: Services, checkouts: Checkouts, sessions: Sessions, work: WorkOwners, reader: str, notice: kinds.Notice
) -> NoticeText:
    """Return the text of ``notice`` for the agent ``reader``. The text is empty if the notice is no longer true.

    Raises: SynapseError, OSError.
    """
    match notice:
        case kinds.Remark():
            return NoticeText(notice.text)
        case kinds.LinesLost():
            return loss_wording.render(sessions, work.histories, reader, notice)
        case kinds.CommitsDropped():
            return NoticeText(commit_loss_reports.render(notice))
        # All other notices are about one checkout, and are dropped if that checkout no longer exists.
        case _ if os.path.lexists(f"{notice.root}/.git"):
            return _in_checkout(services, sessions, work, checkouts.at(notice.root), notice)
        case _:
            return NoticeText("")


def _in_checkout(
    services: Services, sessions: Sessions, work: WorkOwners, here: Checkout, notice: kinds.InCheckout
) -> NoticeText:
    match notice:
        case kinds.Undone():
            return _undone(work, here, notice)
        case kinds.UndoReversed():
            return _undo_reversed(sessions, work, here, notice)
        case kinds.Adopted():
            text = _adopted(sessions, work, here, notice)
        case kinds.SplitOff():
            text = _split_off(here, notice)
        case kinds.BranchSwitched():
            text = _branch_switched(services, here, notice)
        case kinds.Committed():
            text = _committed(work, here, notice)
        case kinds.TouchedUp():
            text = _touched_up(sessions, work, here, notice)
        case kinds.Rewritten():
            text = _rewritten(sessions, work, here, notice)
        case _:
            assert_never(notice)
    return NoticeText(text)


def _undone(work: WorkOwners, here: Checkout, notice: kinds.Undone) -> NoticeText:
    recorder = work.checkout(here).recorder
    paths = [path for path in notice.paths if not _is_recovered(recorder, path, after=notice.entry)]
    if not paths:
        return NoticeText("")
    locations = list(map(repo_paths.show, paths))
    # `changes` is set if only selected changes were undone. `turns` is the number of undone turns (a turn is the work
    # on one prompt), or 0 if all changes were undone. `which` names those turns in words.
    if notice.changes:
        what = "only your changes"
        locations = [described for path, described in notice.changes if path in paths] or locations
    elif not notice.turns:
        what = "your uncommitted changes"
    elif notice.which:
        what = f"your changes from {notice.which}"
    elif notice.turns > 1:
        what = f"the changes of your last {notice.turns} turns"
    elif notice.by_number:
        what = "the changes of one of your turns"
    else:
        what = "the changes of your last turn"
    files = texts.few(locations, _MAX_UNDONE_FILES)
    text = (
        f"synapse-git: {notice.actor or 'The user'} has undone {what} in {files}. That was deliberate: "
        "do not redo or recover them unless you are asked to. Read those files again before you edit."
    )
    if notice.committed:
        text += " Your commits stay as they are, and the undo is not committed."
    return NoticeText(text, after_undo.keys_for_next_reversal(recorder, notice.root, paths))


def _is_recovered(recorder: Recorder, path: str, *, after: int) -> bool:
    """Return true if the file's last undo, up to the history entry ``after``, has been reversed since.

    It is not enough to find a later `redo`, because that may have reversed a different undo.
    """
    later: list[Stored] = []
    # The entries come newest first.
    for stored in recorder.store.entries_of(recorder.id, path):
        if stored.id > after:
            later.insert(0, stored)
        elif not any(after_undo.is_recovery(change.entry) for change in later):
            return False
        elif stored.entry.kind is EntryKind.UNDO:
            versions = FileVersions(recorder.store, recorder.tree)
            return stored.id in undo_reversals.reversals(versions, [stored, *later])
    return bool(later)


def _undo_reversed(sessions: Sessions, work: WorkOwners, here: Checkout, notice: kinds.UndoReversed) -> NoticeText:
    paths = _with_lines_of(sessions, work, here, notice.owner, notice.paths)
    if not paths:
        return NoticeText("")
    recorder = work.checkout(here).recorder
    undone_turn_numbers: set[int] = set()
    keys: list[str] = []
    # Other undos may still be in effect in the same files. Collect their turns, so that the notice can say so.
    for undo in standing_undos.find(recorder.store, recorder.id):
        still_undone = set(undo.paths).intersection(paths)
        if undo.writer == notice.owner and still_undone:
            undone_turn_numbers |= undo.touched_turns
            keys += after_undo.keys_for_next_reversal(recorder, notice.root, still_undone)
    files = path_lists.few(paths, _MAX_UNDONE_FILES)
    undone_turns = [turn for turn in turns.of(recorder.store, notice.owner) if turn.number in undone_turn_numbers]
    if not undone_turns:
        return NoticeText(f"synapse-git: The undo was reversed: your changes in {files} are back.", keys)
    quoted_turns = reasons.all_quoted(undone_turns, notice.owner)
    return NoticeText(
        f"synapse-git: One undo was reversed in {files}, but the undo of {quoted_turns} still stands there.", keys
    )


def _adopted(sessions: Sessions, work: WorkOwners, here: Checkout, notice: kinds.Adopted) -> str:
    paths = _with_lines_of(sessions, work, here, notice.owner, notice.paths)
    if not paths:
        return ""
    return f"synapse-git: The user has made the changes in {path_lists.few(paths)} yours."


def _split_off(there: Checkout, notice: kinds.SplitOff) -> str:
    branch = checkout.branch(there.git_dir)
    where = f"a new worktree, on the branch {texts.safe(branch)}" if branch else "a new worktree"
    return (
        f"synapse-git: {notice.actor or 'The user'} has moved your uncommitted changes to {where}. "
        f"Do not redo them here. Continue there:  cd {texts.shell(there.root)}"
    )


def _branch_switched(services: Services, here: Checkout, notice: kinds.BranchSwitched) -> str:
    branch = checkout.branch(here.git_dir)
    is_back = notice.before == branch or notice.before == refs.head(here.git_dir)
    if is_back or move_notices.is_landing(services, here):
        return ""
    now, before = (texts.safe(name) or "a commit without a branch" for name in (branch, notice.before))
    root = repo_paths.show(here.root)
    return f"{root} is on {now} now, not on {before} any more: somebody or a script has switched it."


def _committed(work: WorkOwners, here: Checkout, notice: kinds.Committed) -> str:
    if not _is_on_branch(here, notice.commit):
        return ""
    paths = list(notice.paths)
    # The owner is notified only because it had edited the files, and not because of an explicit claim. Its lines may
    # have been in the stash at the time, and so may not be in the commit.
    if notice.by_edits:
        paths = [path for path in paths if _commit_has_lines(work, here, notice, path)]
    if not paths:
        return ""
    return f"{notice.actor} has committed {path_lists.few(paths)}, which you were working on."


def _is_on_branch(here: Checkout, commit: str) -> bool:
    """Return true if HEAD contains ``commit``, or a copy of it that a rebase has made."""
    return commit_lists.is_empty(here.root, *commit_lists.not_copied(commit, "HEAD"), missing="empty")


def _commit_has_lines(work: WorkOwners, here: Checkout, notice: kinds.Committed, notice_path: str) -> bool:
    """Return true if the notice's commit includes lines that ``notice.owner`` wrote in the given file."""
    watched, path = work.checkout(here), notice_path.removeprefix(f"{here.prefix}/")
    watched.sync_files(also=[path])
    entry = watched.recorder.tree.objects.entry(notice.commit, path)
    version = f"{entry.mode:o} {entry.id}" if entry else ""
    for recorded in committed_lines.since(watched.recorder.store, path, ""):
        if recorded.base == version and any(owner.may_be(notice.owner) for owner in recorded.owners):
            return True
    return False


def _touched_up(sessions: Sessions, work: WorkOwners, here: Checkout, notice: kinds.TouchedUp) -> str:
    paths = _with_lines_of(sessions, work, here, notice.owner, notice.paths)
    if not paths:
        return ""
    files, changes = path_lists.few(paths), texts.few(notice.changes, _MAX_NAMED_SWAPS)
    return f"synapse-git: {notice.actor} touched up your lines in {files} ({changes}). They stay yours."


def _rewritten(sessions: Sessions, work: WorkOwners, here: Checkout, notice: kinds.Rewritten) -> str:
    # If the user has approved the rewrite (`is_agreed`), report it even if the owner has no lines left in the file.
    if not notice.is_agreed and not _with_lines_of(sessions, work, here, notice.owner, [notice.path]):
        return ""
    file = repo_paths.show(notice.path)
    text = f"synapse-git: {notice.actor} has rewritten uncommitted lines of yours in {file}. Read it again."
    if notice.is_agreed:
        text = f"synapse-git: With the user's yes, {notice.actor} has changed your lines in {file}. Keep it that way."
    return f"{text} {line_notices.ONLY_TOGETHER}" if notice.is_joined else text


def _with_lines_of(sessions: Sessions, work: WorkOwners, here: Checkout, agent: str, paths: Sequence[str]) -> list[str]:
    """Return the ``paths`` in which ``agent`` has uncommitted changes now, whether it wrote them or took them over."""
    with_changes, view = [], sessions.viewpoint(agent)
    for path, state in work.states(here, paths).items():
        owners = state.ownership.owners
        if any(owner.may_be(agent) for owner in owners | view.writers(owners)):
            with_changes.append(path)
    return with_changes
