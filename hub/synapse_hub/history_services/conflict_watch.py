"""Predict merge conflicts in the repositories that are in use or belong to a team.

Each such repository gets a "survey" (`SurveyedRepository`), which compares its worktrees and branches in the
background. This module starts and stops the surveys, and passes their results to the hub's views and to the team.
"""

import threading
import time
from collections.abc import Callable, Collection, Mapping, Sequence
from functools import partial

from synapse_git.agents import agent_names, agent_tasks
from synapse_git.base import texts
from synapse_git.base.repo_paths import from_wire
from synapse_git.history.recording.recorder import Recorder
from synapse_git.history.storage.store import FileSet
from synapse_git.merging.outlines.sources import Recorded
from synapse_git.protocol.conflict import Conflict
from synapse_git.protocol.outline import MAX_NAME_CHARACTERS, Agent, Machine
from synapse_git.repo import settings
from synapse_git.repo.checkout import Checkout
from synapse_hub.service.services import Services
from synapse_hub.watch.histories import Histories
from synapse_hub.watch.surveyed_repository import Findings, SurveyedRepository

# A repository that nobody needs any more is surveyed for this long, so that a repeated `status` finds it cached.
_LINGER_S = 60.0
# While no file changes anywhere, only a fetch can change the result. So a repository that is not in a team is then
# surveyed only this often. Hooks and `status` do not wait for this poll.
_ASLEEP_POLL_S = 30.0


class ConflictWatch:
    """Runs the surveys of all repositories, and implements `SurveyServices` for them.

    Args:
        post: runs a function on the event loop.
        present_in: returns the live agents in the worktree with the given root.
    """

    def __init__(
        self,
        services: Services,
        histories: Histories,
        post: Callable[[Callable[[], object]], None],
        checkout_at: Callable[[str], Checkout],
        present_in: Callable[[str], Sequence[str]],
        state_env: Mapping[str, str],
    ) -> None:
        self._services = services
        self._histories = histories
        self._post = post
        self._checkout_at = checkout_at
        self._present_in = present_in
        self._state_env = state_env
        self._lock = threading.Lock()
        self._polled_at = 0.0
        self._running: dict[str, SurveyedRepository] = {}
        services.outlines.subscribe(self._wake_teams)

    def of(self, common_dir: str) -> SurveyedRepository:
        """Return the repository's survey, and start it if necessary. Any thread may call this."""
        with self._lock:
            if common_dir not in self._running:
                self._running[common_dir] = SurveyedRepository(common_dir, self)
            found = self._running[common_dir]
            found.used_at = time.monotonic()
        return found

    # ---- on the event loop ----

    def keep(self, wanted: Collection[str]) -> None:
        """Keep surveying the ``wanted`` repositories. Wake the surveys that are due, and stop unneeded ones."""
        for common_dir in wanted:
            self.of(common_dir)
            # A worktree may have been registered since these conflicts were found.
            if self._services.checkouts.predicted.get(common_dir):
                self._list_by_worktree(common_dir)
        now = time.monotonic()
        is_due = now > self._polled_at + _ASLEEP_POLL_S or not self._histories.are_asleep()
        if is_due:
            self._polled_at = now
        with self._lock:
            for common_dir, repository in list(self._running.items()):
                # The findings have a namespace only if the repository shares its changed line ranges with a team.
                if not repository.findings.namespace and repository.used_at < now - _LINGER_S:
                    self._running.pop(common_dir).close()
                    self.publish(common_dir, Findings())
                elif is_due or repository.findings.namespace:
                    repository.wake()

    def close(self) -> None:
        for repository in list(self._running.values()):
            repository.close()

    def _wake_teams(self) -> None:
        for repository in list(self._running.values()):
            if repository.findings.namespace:
                repository.wake()

    def _store(self, common_dir: str, findings: Findings) -> None:
        services = self._services
        services.outlines.set_own(common_dir, findings.namespace, findings.outlines, findings.bases)
        if services.checkouts.predicted.get(common_dir, ()) == findings.conflicts:
            return
        services.checkouts.predicted[common_dir] = findings.conflicts
        self._list_by_worktree(common_dir)
        services.changes.announce()

    def _list_by_worktree(self, common_dir: str) -> None:
        """Store the repository's predicted conflicts under the ids of its registered worktrees."""
        services = self._services
        conflicts = services.checkouts.predicted[common_dir]
        entries = [entry for entry in services.hub.state.worktrees.values() if entry.repository == common_dir]
        ids = {from_wire(entry.root): entry.worktree for entry in entries}
        services.checkouts.set_conflicts(ids.values(), _by_pair(conflicts, ids), services.hub.now())

    # ---- for the surveys ----

    def checkout_at(self, root: str) -> Checkout:
        return self._checkout_at(root)

    def team_of(self, here: Checkout) -> str:
        team = self._services.team
        project = here.project() if team.settings.namespaces else None
        # A team that has not chosen an `edits` setting shares no changed line ranges.
        return project.namespace if project and team.edits(project.namespace) else ""

    def machines(self, namespace: str) -> Sequence[Machine]:
        return self._services.outlines.machines(namespace)

    def recorded(self, root: str) -> Recorded | None:
        for history in self._histories.running():
            watched = history.started(root)
            if watched and watched.synced_at:
                recorder = watched.recorder
                paths = partial(recorder.store.paths, recorder.id, FileSet.NOT_IGNORED)
                return Recorded(recorder.head, (id(watched), watched.version), paths, partial(_private_paths, recorder))
        return None

    def dormant_git_dirs(self, common_dir: str) -> Collection[str]:
        for history in self._histories.running():
            if history.common_dir == common_dir:
                return history.dormant_git_dirs()
        return ()

    def agents_in(self, here: Checkout, root: str) -> Sequence[Agent]:
        """Describe the live agents in the worktree at ``root``, for sharing with the team.

        An agent's task is the beginning of its prompt, so it is included only if the user has opted in.
        """
        shares_task = settings.TEAM_SHOW_TASK.is_on(here.settings)
        agents = []
        for name in sorted({agent_names.session_of(name) for name in self._present_in(root)}):
            turn = agent_tasks.of(self._state_env, name)
            if turn is None:
                agents.append(Agent(_as_name(name)))
            else:
                task = _as_name(turn.shown) if shares_task else ""
                state = "working" if self._services.actors().is_at_work(name) else "idle"
                agents.append(Agent(_as_name(name), state, task))
        return agents

    def merged_files(self) -> Mapping[str, Collection[str]]:
        return self._services.merges.merged_files()

    def publish(self, common_dir: str, findings: Findings) -> None:
        self._post(partial(self._store, common_dir, findings))


def _private_paths(recorder: Recorder) -> set[str]:
    """Return the files that neither HEAD nor the index has, and that no agent has written. Raises: CheckoutError."""
    new_paths = set()
    for path, state in recorder.store.files(recorder.id, FileSet.NOT_IGNORED).items():
        is_by_agent = any(writer.agents and not writer.is_doubtful for writer in state.ownership.owners)
        if not state.base and not is_by_agent:
            new_paths.add(path)
    return new_paths - recorder.tree.added() if new_paths else new_paths


def _as_name(text: str) -> str:
    return texts.safe(text)[:MAX_NAME_CHARACTERS]


def _by_pair(conflicts: Sequence[Conflict], ids: Mapping[str, str]) -> dict[tuple[str, str], list[str]]:
    """Return the paths that certainly conflict, by pair of worktree ids, in the form of `CheckoutMemory.compare`.

    The id '' stands for the main branch. ``ids`` maps the roots of the registered worktrees to their ids.
    """
    pairs = {}
    for conflict in conflicts:
        ours = ids.get(from_wire(conflict.ours.worktree))
        # `is_base` means that the other side is the branch into which ours will be merged.
        theirs = "" if conflict.theirs.is_base else ids.get(from_wire(conflict.theirs.worktree))
        if ours and theirs is not None and conflict.certain:
            pairs[min(ours, theirs), max(ours, theirs)] = [from_wire(clash.path) for clash in conflict.certain]
    return pairs
