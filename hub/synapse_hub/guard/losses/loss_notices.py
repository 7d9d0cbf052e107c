"""Queue messages about lost uncommitted changes for the agents concerned. `loss_wording` produces their text."""

from collections.abc import Sequence

from synapse_git.history.recovery.losses import Loss
from synapse_hub.guard.sessions.notice_kinds import LinesLost, LossView
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.watch.repository_history import RepositoryHistory


class LossNotices:
    """The sender of notices about one loss in ``history``.

    ``listeners`` are the agents whose work was lost and that are still running.
    """

    def __init__(self, sessions: Sessions, history: RepositoryHistory, listeners: Sequence[str]) -> None:
        self._sessions = sessions
        self._history = history
        self._listeners = listeners

    def post(self, loss: Loss, view: LossView, *, restored: bool = False) -> None:
        """Queue a notice of the kind ``view``. Raises: CheckoutError.

        The kind ``caused`` goes to the agents that caused the loss, and all other kinds go to the listeners. If
        ``restored`` is true, the hub has put everything back, and this notice replaces the earlier one.
        """
        notices = self._sessions.notices
        readers = loss.writer.agents if view == "caused" else self._listeners
        for reader in readers:
            agent = self._sessions.listener(reader)
            # "agreed" reports a loss that the user had approved. Each reader is told only of its own part.
            relevant_loss = _part_of(loss, reader) if view == "agreed" else loss
            notices.post(agent, self._notice(relevant_loss, view, restored=restored))
            notices.mark_reported(agent, "loss", self._history.store, loss.root, loss.paths)
            if restored:
                notices.withdraw(agent, [self._notice(loss, view, restored=False)])

    def _notice(self, loss: Loss, view: LossView, *, restored: bool) -> LinesLost:
        # The work of a session that has ended counts as the user's, for whom '' stands.
        owners = dict.fromkeys(name if name in self._listeners else "" for name in loss.victims)
        return LinesLost(
            root=loss.root,
            common_dir=self._history.common_dir,
            history=self._history.store.folder,
            entries=tuple(stored.id for stored in loss.entries),
            writer=loss.writer,
            owners=tuple(owners),
            view=view,
            restored=restored,
        )


def _part_of(loss: Loss, agent: str) -> Loss:
    """Return ``loss`` without the files in which only writers other than ``agent`` lost work.

    A file stays if lost lines had been handed over to any agent.
    """
    entries = []
    for stored in loss.entries:
        if any(victim.may_be(agent) or victim.passed_to for victim in stored.entry.victims):
            entries.append(stored)
    return loss._replace(entries=entries)
