"""Produce the text that an agent reads about lost uncommitted changes. Start at `render`.

The text is produced when the notice is delivered, and names only the files whose changes are still missing. A notice's
``view`` says how the changes went, and who reads it: ``caused`` is for the agent that removed them, and all other views
are for their owner.
"""

from functools import partial
from typing import assert_never

from synapse_git.base import repo_paths, texts
from synapse_git.history.recovery import loss_advice, losses, stale_saves
from synapse_git.history.recovery.losses import Loss
from synapse_git.history.recovery.stale_saves import Correction
from synapse_git.history.storage import location
from synapse_git.history.storage.records import COMMIT_REWRITE
from synapse_git.history.storage.store import Store
from synapse_hub.guard.notices import stash_wording
from synapse_hub.guard.sessions.notice_kinds import LinesLost
from synapse_hub.guard.sessions.notices import NoticeText
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.watch.histories import Histories

_PUT_BACK = "It was put back at once"
_MAX_NAMED_FILES = 20
_CORRECTIONS = {
    Correction.REMOVED: "removed lines of yours",
    Correction.REPLACED: "replaced lines of yours",
    Correction.PUT_BACK: "put back lines that you had removed",
}


def rejection(files: str) -> str:
    """Return the text for changes that the user seems to have discarded on purpose."""
    return (
        f"Your uncommitted changes in {files} are gone: the user may have rejected them. "
        "Keep it that way. Do not redo them unless you are asked to."
    )


def render(sessions: Sessions, histories: Histories, reader: str, notice: LinesLost) -> NoticeText:
    """Return the text of ``notice``, which is '' if all of the changes are back. Raises: CheckoutError."""
    if not location.exists(notice.history):
        return NoticeText("")
    with histories.opened(notice.history) as store:
        if notice.view == "stashed" and notice.writer.agents:
            return stash_wording.render(sessions, reader, store, notice)
        loss = _remaining_loss(store, notice)
        if not loss.entries:
            return NoticeText("")
        sessions.notices.mark_reported(reader, "loss", store, loss.root, loss.paths)
        return NoticeText(f"synapse-git: {_text(store, notice, loss)}")


def _remaining_loss(store: Store, notice: LinesLost) -> Loss:
    """Return the notice's loss, without the entries to which the notice no longer applies."""
    entries = list(filter(None, map(store.entry, notice.entries)))
    loss = Loss(notice.root, notice.writer, notice.owners, entries)
    if notice.restored:
        return loss
    # An entry for stashed changes has no victims. If the stash entry is dropped, it gets victims and a separate notice.
    # So keep only the entries that still match this notice's view.
    was_lost = notice.view != "stashed"
    loss = loss._replace(entries=[stored for stored in entries if bool(stored.entry.victims) == was_lost])
    return losses.still_open(store, loss) if loss.entries else loss


def _text(store: Store, notice: LinesLost, loss: Loss) -> str:
    who = " or ".join(loss.writer.agents) or "The user"
    way_back = partial(loss_advice.way_back, store, notice.common_dir, loss, on_one_line=False)
    match notice.view:
        case "stashed":
            return f"{who} has put your uncommitted work in {loss.files()} into the stash. Wait until it is back."
        case "agreed":
            return f"With the user's yes, {who} has removed changes of yours in {loss.files()}. Keep it that way."
        case "rejected":
            return rejection(loss.files())
        case "corrected":
            return f"The user has {_corrections(store, loss)}. Keep it that way."
        case "taken" if not loss.writer.agents:
            return (
                f"Your uncommitted work in {loss.files()} is gone, by a save or a discard outside of any agent. "
                "That may be an accident, so ask the user before you redo it. If they want it back, they find the "
                "command in `synapse-git status`."
            )
        # `may_be_a_save`: the user may have removed the lines by saving in an editor while the agent's command ran.
        case "taken" if loss.may_be_a_save and not notice.restored:
            return (
                f"Your uncommitted work in {loss.files()} went during a call of {who} ({loss.reason}). "
                f"The user may have removed it, so ask first. {way_back()}"
            )
        case "taken":
            how = f" ({loss.reason})" if loss.reason else ""
            way = _PUT_BACK if notice.restored else way_back()
            return f"{who} has taken away your uncommitted work in {loss.files()}{how}. {way}"
        case "caused":
            whose = " and ".join(name or "the user" for name in notice.owners)
            actor = "Your last turn" if loss.reason == COMMIT_REWRITE else "This call"
            what = f"{actor} took away uncommitted work of {whose}: {loss.files()}."
            if notice.restored:
                return f"{what} {_PUT_BACK}"
            # A "doubtful" writer may be the agent or the user. In `owners`, '' stands for the user.
            if loss.may_be_a_save or (loss.writer.is_doubtful and not any(notice.owners)):
                return (
                    f"Uncommitted work of {whose} went from {loss.files()} during this call. The user may have "
                    f"removed it, so ask first, unless the call did. {way_back()}"
                )
            # `kept` has the saved copies from which files can be restored.
            remedy = "recover it" if loss.kept else "tell the user"
            return f"{what} Unless you were asked to discard it, {remedy}. {way_back()}"
        case _:
            assert_never(notice.view)


def _corrections(store: Store, loss: Loss) -> str:
    """Return a phrase such as ``removed lines of yours in a.py (at line 3, 9)``."""
    by_action: dict[str, list[str]] = {}
    for stored in loss.entries[:_MAX_NAMED_FILES]:
        path = repo_paths.show(stored.path)
        places = stale_saves.places(store, stored.entry)
        for correction, numbers in places.items():
            lines = texts.few([*map(str, numbers)])
            by_action.setdefault(_CORRECTIONS[correction], []).append(f"{path} (at line {lines})")
        if not places:
            by_action.setdefault("changed your work", []).append(path)
    parts = [f"{action} in {texts.few(named, _MAX_NAMED_FILES)}" for action, named in by_action.items()]
    if rest := loss.entries[_MAX_NAMED_FILES:]:
        parts.append(f"changed your work in {texts.count(len(rest), 'more file')}")
    return ", and ".join(parts)
