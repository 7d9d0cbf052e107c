"""What an agent reads of its work that another agent has left in the stash, or in a conflict after the pop."""

from __future__ import annotations

from synapse_git.history.storage import versions
from synapse_git.history.storage.store import Store
from synapse_git.views import stashed_work
from synapse_git.views.stashed_work import LeftFile, LeftWork, WorkLocation
from synapse_hub.guard.rules.wording import phrases
from synapse_hub.guard.sessions.notice_kinds import LinesLost
from synapse_hub.guard.sessions.notices import NoticeText
from synapse_hub.guard.sessions.registry import Sessions


def render(sessions: Sessions, reader: str, store: Store, notice: LinesLost) -> NoticeText:
    """Say where the reader's work is now, as far as it has not heard that. Raises: CheckoutError.

    One call can cause several notices. They all get the same text, which is delivered once.
    """
    lines: list[str] = []
    keys: list[str] = []
    for work in stashed_work.find(store, sessions.actors, notice.common_dir):
        news = [file for file in work.files if _is_news(sessions, reader, store, work, file)]
        left = work._replace(files=news)
        if news and (text := _text(notice.common_dir, left)):
            lines.append(text)
            keys += [left.key_of(file) for file in news]
            sessions.notices.mark_reported(reader, "loss", store, left.root, left.paths)
    return NoticeText("\n".join(lines), keys)


def _is_news(sessions: Sessions, reader: str, store: Store, work: LeftWork, file: LeftFile) -> bool:
    if reader not in map(sessions.listener, filter(None, file.holders)):
        return False
    if sessions.notices.has_told(reader, work.key_of(file)):
        return False
    if work.whereabouts is WorkLocation.CONFLICT or not work.root:
        return True
    # It may be back, although the history has not recorded that yet.
    before = versions.before(store, work.root, file.stored)
    return not before.stands_at(before.full)


def _text(repository: str, left: LeftWork) -> str:
    """Word one place. '' if its stash entry is gone."""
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
