"""What agents read of a loss. Each notice names only the files in which it still holds when it is read."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from synapse_git.history.recovery import losses
from synapse_git.history.recovery.losses import Loss
from synapse_git.history.storage.store import Store
from synapse_hub.guard.sessions.registry import Sessions

_PUT_BACK = "It was put back at once"


def rejection(files: str) -> str:
    return (
        f"Your uncommitted changes in {files} are gone: the user has probably rejected them. "
        "Do not redo them unless you are asked to."
    )


class LossNotices:
    """For one ``loss`` in the history ``store``. ``listeners``: the live agents whose work it was."""

    def __init__(self, sessions: Sessions, store: Store, loss: Loss, listeners: Sequence[str]) -> None:
        self._sessions = sessions
        self._store = store
        self._loss = loss
        self._listeners = listeners
        self._by = " or ".join(loss.writer.agents) or "Somebody"

    def stashed(self) -> None:
        def text(loss: Loss) -> str:
            return f"{self._by} has put your uncommitted work in {loss.files()} into the stash. Wait until it is back."

        self._tell(self._listeners, text)

    def rejected(self) -> None:
        self._tell(self._listeners, lambda loss: rejection(loss.files()))

    def taken(self, *, restored: bool) -> None:
        """``restored``: the hub has put it all back."""

        def text(loss: Loss) -> str:
            how = f" ({loss.reason})" if loss.reason else ""
            way = _PUT_BACK if restored else loss.way_back()
            return f"{self._by} has taken away your uncommitted work in {loss.files()}{how}. {way}"

        self._tell(self._listeners, text, is_final=restored)

    def caused(self, *, restored: bool) -> None:
        def text(loss: Loss) -> str:
            remedy = "undo that" if loss.kept else "tell the user"
            way = _PUT_BACK if restored else f"Unless you were asked to discard it, {remedy}. {loss.way_back()}"
            return f"This call took away uncommitted work of {self._whose()}: {loss.files()}. {way}"

        self._tell(self._loss.writer.agents, text, is_final=restored)

    def _whose(self) -> str:
        owners = (name if name in self._listeners else "the user" for name in self._loss.victims)
        return " and ".join(dict.fromkeys(owners))

    def _tell(self, agents: Sequence[str], text: Callable[[Loss], str], *, is_final: bool = False) -> None:
        """``is_final``: the text does not depend on the loss being open."""

        def notice() -> str:
            loss = self._loss if is_final else losses.still_open(self._store, self._loss)
            return f"synapse-git: {text(loss)}" if loss.entries else ""

        for agent in map(self._sessions.listener, agents):
            self._sessions.notices.mark_loss_reported(agent, self._loss.paths)
            self._sessions.notices.add_checked(agent, notice)
