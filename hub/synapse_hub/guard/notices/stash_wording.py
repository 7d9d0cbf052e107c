"""Word the notice for an agent whose uncommitted edits another agent has stashed.

The edits are either still in the stash, or have come back with a conflict when the entry was popped.
"""

from synapse_git.history.storage import versions
from synapse_git.history.storage.store import Store
from synapse_git.views import stashed_work
from synapse_git.views.stashed_work import LeftFile, LeftWork, WorkLocation
from synapse_hub.guard.rules.wording import phrases
from synapse_hub.guard.sessions.notice_kinds import LinesLost
from synapse_hub.guard.sessions.notices import NoticeText
from synapse_hub.guard.sessions.registry import Sessions


def render(sessions: Sessions, reader: str, store: Store, notice: LinesLost) -> NoticeText:
    """Tell the agent ``reader`` where its edits are now, omitting files already reported. Raises: CheckoutError.

    One tool call can queue several notices. They all get the same text, which is delivered once.
    """
    lines: list[str] = []
    keys: list[str] = []
    for work in stashed_work.find(store, sessions.actors, notice.common_dir):
        unreported = [file for file in work.files if _needs_report(sessions, reader, store, work, file)]
        left = work._replace(files=unreported)
        if unreported and (text := _text(notice.common_dir, left)):
            lines.append(text)
            keys += [left.key_of(file) for file in unreported]
            sessions.notices.mark_reported(reader, "loss", store, left.root, left.paths)
    return NoticeText("\n".join(lines), keys)


def _needs_report(sessions: Sessions, reader: str, store: Store, work: LeftWork, file: LeftFile) -> bool:
    """Return true if ``file`` has displaced edits of ``reader`` that have not been reported to it yet."""
    # A holder's `listener` receives its notices: the agent itself or, for a finished subagent, its session. The holder
    # '' is the user.
    if reader not in map(sessions.listener, filter(None, file.holders)):
        return False
    if sessions.notices.has_told(reader, work.key_of(file)):
        return False
    # `root` is '' if the worktree was removed.
    if work.whereabouts is WorkLocation.CONFLICT or not work.root:
        return True
    # The edits may be back in the file already, although the edit history has not recorded that yet.
    before = versions.before(store, work.root, file.stored)
    return not before.stands_at(before.full)


def _text(repository: str, left: LeftWork) -> str:
    """Describe the edits in one stash entry or in one worktree's conflicts. Return '' if the stash entry is gone."""
    who, files = " or ".join(left.last.writer.agents), phrases.paths(left.paths)
    if left.whereabouts is WorkLocation.CONFLICT:
        return (
            f"synapse-git: {who} has stashed your uncommitted work in {files}, and it came back with a conflict. "
            f"Do not redo it: it is back once the conflict is resolved. {stashed_work.copy_in_stash(left)}"
        )
    advice = stashed_work.way_back(repository, left, lead="If the user wants it back")
    if not advice:
        return ""
    return f"synapse-git: {who} has put your uncommitted work in {files} into the stash. Do not redo it. {advice}"
