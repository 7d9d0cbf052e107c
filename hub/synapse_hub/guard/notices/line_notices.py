"""After a tool call, tell other agents how the call has changed their uncommitted lines.

There are two kinds of change. A "touch-up" changes only a line's layout, its declaration's keyword, or a name that is
being renamed. A "rewrite" changes what the line says. Lines that were simply removed are reported elsewhere, as a loss.

Start at `LineNotices.after_call`. In this file, ``agent`` made the call, and ``owner`` wrote the lines that it changed.
"""

import os
import zlib
from collections import defaultdict
from collections.abc import Collection, Sequence

from msgspec.structs import replace

from synapse_git.agents.agent_names import session_of
from synapse_git.base import package_managers, repo_paths, texts
from synapse_git.changes.uncommitted import moves, separation
from synapse_git.changes.uncommitted.checkout_work import written_by
from synapse_git.history import sharing
from synapse_git.history.attribution.file_writers import EDIT
from synapse_git.history.lines import extensions, import_owners, line_matching, line_owners, line_refactorings
from synapse_git.history.lines.line_matching import fingerprint, is_significant, unwrapped
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.line_touch_ups import Swap
from synapse_git.history.recording.recorder import Recorder
from synapse_git.history.recovery import moments
from synapse_git.history.sharing import Shared
from synapse_git.history.storage.records import Entry
from synapse_git.repo.checkout import Checkout
from synapse_hub.core.commands import RecordEvent
from synapse_hub.core.events import ForeignEditSeen, Holder
from synapse_hub.guard.calls.checks.shared_files import other_live_agents
from synapse_hub.guard.line_authors.work_owners import WorkOwners
from synapse_hub.guard.sessions.notice_kinds import Rewritten, TouchedUp
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.writer import Hub

ONLY_TOGETHER = "The changes of both of you in that file can only be committed together."

_MAX_RECENT_ENTRIES = 1000
# A refactoring may take many tool calls, and should not cause a notice for each. An owner gets at most this many
# notices about one agent's touch-ups.
_MAX_TOUCH_UP_NOTICES = 2
_MAX_NAME_CHARACTERS = 40


class LineNotices:
    """The sender of notices about touch-ups and rewrites. Methods may raise `CheckoutError`."""

    def __init__(self, hub: Hub, sessions: Sessions, work: WorkOwners) -> None:
        self._hub = hub
        self._sessions = sessions
        self._notices = sessions.notices
        self._work = work

    def after_call(self, agent: str, here: Checkout, began: float, agreed: Collection[str]) -> None:
        """Notify the agents whose lines this call has changed.

        Args:
            began: when the call started, in Unix seconds.
            agreed: the sessions whose work the user has allowed this call to change.
        """
        if not os.path.isdir(here.git_dir):
            return
        recorder = self._work.checkout(here).recorder
        touched_up = defaultdict[str, dict[str, list[Swap]]](dict)
        for path, entries in sorted(self._writes_beside_others(agent, recorder, began).items()):
            state = recorder.store.file(recorder.id, path)
            lines = (recorder.lines_to_protect(path, state) if state else None) or ()
            for line, touch_up in line_owners.touch_ups(lines):
                if not touch_up.committed and any(writer.may_be(agent) for writer in touch_up.by):
                    for owner in other_live_agents(self._sessions, agent, line.added_by):
                        touched_up[owner].setdefault(path, []).extend(touch_up.swaps())
            rewritten = [*_replaced_by(agent, lines), *_rewritten_by_a_guess(recorder, entries, lines)]
            if package_managers.is_lock_file(path) and all(entry.writer.is_guess for entry in entries):
                # A package manager rewrote the lock file. That is harmless, because the result of the earlier install
                # can still be committed as it was.
                rewritten = []
            # If the file is not shared between agents, the edit is already reported as a violation of the claim on it.
            if rewritten and sharing.read(here).of(here, path) is not Shared.NOTHING:
                # "Joined" changes of two agents can only be committed together.
                is_joined = bool(moves.joined_files({path: lines}, written_by(agent)))
                # The owner is left empty here. `_tell_rewritten` fills it in for each recipient.
                self._tell_rewritten(Rewritten(here.root, "", path, agent, is_joined), here, rewritten, entries, agreed)
        for owner, by_path in touched_up.items():
            self._tell_touched_up(here, agent, owner, by_path)

    def _writes_beside_others(self, agent: str, recorder: Recorder, since: float) -> dict[str, list[Entry]]:
        """Return the agent's changes to files that had lines of other running agents, by path and newest first."""
        writes = defaultdict[str, list[Entry]](list)
        for stored in recorder.store.recent_entries(recorder.id, after=since, among_last=_MAX_RECENT_ENTRIES):
            entry = stored.entry
            is_own = entry.writer.agents == (agent,) and not (entry.undone or entry.restored)
            if is_own and other_live_agents(self._sessions, agent, entry.owners):
                writes[stored.path].append(entry)
        return writes

    def _tell_touched_up(self, here: Checkout, agent: str, owner: str, by_path: dict[str, list[Swap]]) -> None:
        swaps = dict.fromkeys(*in_file for in_file in by_path.values())
        changes = [*map(_describe_swap, swaps)] or ["layout"]
        prefix = f"{agent} touched up "
        new = [change for change in changes if not self._notices.has_told(owner, prefix + change)]
        self._notices.remember(owner, [prefix + change for change in new])
        # Each notice uses up one of a fixed number of keys.
        slots = (f"touch-up {number} of {agent}" for number in range(_MAX_TOUCH_UP_NOTICES))
        if new and any(self._notices.remember_if_new(owner, slot) for slot in slots):
            notice = TouchedUp(here.root, owner, tuple(by_path), agent, tuple(new))
            self._notices.post(self._sessions.listener(owner), notice)

    def _tell_rewritten(
        self,
        notice: Rewritten,
        here: Checkout,
        lines: Sequence[Line],
        entries: Sequence[Entry],
        agreed: Collection[str],
    ) -> None:
        """Send ``notice`` to each owner of ``lines``, and tell the calling agent what it has done.

        With an edit tool, an agent can rewrite another's lines only while their owner is idle.
        """
        agent, path = notice.actor, notice.path
        shown = repo_paths.show(path)
        by_edit = entries[0].reason == EDIT
        writers = frozenset(*line.added_by for line in lines)
        # Lines that the agent has taken over, or may edit anyway, count as its own. Their writers get no notice.
        writers = self._sessions.viewpoint(agent).writers_for_edit(writers)
        viewpoint = self._sessions.viewpoint(agent)
        recorder = self._work.checkout(here).recorder
        for owner in other_live_agents(self._sessions, agent, writers):
            owners_lines = [
                line for line in lines if any(writer.may_be(owner) for writer in viewpoint.writers(line.added_by))
            ]
            keys = [f"{agent} rewrote {path} {_digest(line):x}" for line in owners_lines]
            built_on_key = f"{agent} built on {path}"
            # If the lines were intact before this call, any earlier rewrite has been taken back, as by an undo. Forget
            # that it was reported, so that this rewrite is reported too.
            first_rewrites = (entry for entry in entries if _were_intact_before(recorder, entry, owners_lines))
            rewrite = next(first_rewrites, None)
            if rewrite and self._notices.remember_if_new(owner, f"{agent} began to rewrite {path} at {rewrite.at}"):
                self._notices.forget_key(owner, built_on_key, *keys)
            if all(self._notices.has_told(owner, key) for key in keys):
                continue
            self._notices.remember(owner, keys)
            listener = self._sessions.listener(owner)
            if session_of(owner) in agreed:
                self._notices.post(listener, replace(notice, owner=owner, is_agreed=True))
                continue
            self._log(agent, owner, here, path)
            # Of rewrites with an edit tool, only the first in each file is reported to the agents.
            if by_edit and not self._notices.remember_if_new(owner, built_on_key):
                continue
            self._notices.post(listener, replace(notice, owner=owner))
            sentences = [f"synapse-git: done. This call rewrote uncommitted lines of {owner} in {shown}."]
            if not by_edit:
                sentences.append("Unless the task needs that, put them back as they were.")
            if notice.is_joined:
                sentences += [ONLY_TOGETHER, self._way_to_commit(agent, owner)]
            first = entries[-1]
            if not by_edit and first.before and first.before.blob:
                command = moments.command_for_copy(recorder.tree.full(path), first.before, first.after)
                sentences.append(f"If you need the earlier text: {command}")
            self._notices.add(agent, " ".join(sentences))

    def _way_to_commit(self, agent: str, owner: str) -> str:
        """Return advice on how to commit changes that can only be committed together with the owner's."""
        if not self._sessions.actors.is_idle(owner):
            return "Commit as usual: it goes in once both of you have."
        return f"If asked to, use `synapse-git commit -m TEXT --of {texts.shell(agent)} --of {texts.shell(owner)}`."

    def _log(self, agent: str, owner: str, here: Checkout, path: str) -> None:
        """Record the rewrite in the hub's log, for the user.

        The `Holder` has no task id, because the event is about lines and not about a claim.
        """
        event = ForeignEditSeen(
            at=0.0,
            agent=agent,
            namespace=here.namespace(),
            worktree=here.tree(),
            paths=(repo_paths.to_wire(here.spell(path)),),
            paths_total=1,
            holders=(Holder(here.namespace(), "", owner),),
        )
        self._hub.transact(RecordEvent(event))


def _digest(line: Line) -> int:
    """Identify a line by its text and its writers. Unlike `hash`, this is the same after a restart."""
    writers = sorted(line.added_by), sorted(line.removed_by)
    return zlib.crc32(line.text + repr(writers).encode())


def _were_intact_before(recorder: Recorder, entry: Entry, lines: Sequence[Line]) -> bool:
    """Return true if the history shows that the file had all of these uncommitted ``lines`` before ``entry``."""
    content = recorder.store.blobs.get(entry.before.blob) if entry.before and entry.before.blob else None
    if content is None or entry.ownership is None:
        return False
    earlier = entry.ownership.with_text(line_matching.split(content)).lines or ()
    intact = {line.text for line in earlier if line.added_by and not line.removed_by}
    # If a removed line has the same text as a surviving line, the text does not show which of them is meant.
    intact -= {line.text for line in earlier if line.added_by and line.removed_by}
    return all(line.text in intact for line in lines)


def _replaced_by(agent: str, lines: Sequence[Line]) -> list[Line]:
    """Return the uncommitted lines that ``agent`` has replaced.

    Lines are left out if they were only refactored, if they are a shared import, or if they were only extended, as with
    another argument.
    """
    harmless = {*line_refactorings.replaced(lines), *import_owners.built_on(lines), *extensions.extended(lines)}
    candidates = (line for index, line in enumerate(lines) if line.added_by and index not in harmless)
    corrected = [line for line in candidates if is_significant(line.text)]
    # Say Ana writes a line, and Ben extends it. If `agent` then changes Ana's words in Ben's version, it has replaced
    # her line too, although it was Ben who removed that line.
    extended_by_others = _extended_without(agent, lines) if corrected else set()
    return [
        line
        for line in corrected
        if line in extended_by_others or any(writer.may_be(agent) for writer in line.removed_by)
    ]


def _extended_without(agent: str, lines: Sequence[Line]) -> set[Line]:
    """Return the lines that would count as merely extended if ``agent`` had changed nothing."""
    earlier = separation.without(
        lines, lambda writers: frozenset(one for one in writers if not one.may_be(agent))
    ).lines
    return {earlier[index] for index in extensions.extended(earlier)}


def _rewritten_by_a_guess(recorder: Recorder, entries: Collection[Entry], lines: Sequence[Line]) -> list[Line]:
    """Return the lines that were rewritten by changes whose writer is only guessed from their timing.

    A guessed writer does not become the owner of a line. The line keeps its owner and just has a new text, so
    `_replaced_by` does not find it. This compares the file's contents instead.
    """
    touched_up = {*touch_up.after for _, touch_up in line_owners.touch_ups(lines)}
    new = set[bytes]()
    for entry in (entry for entry in entries if entry.writer.is_guess):
        copies = entry.before, entry.after
        before, after = (recorder.store.blobs.get(copy.blob) if copy and copy.blob else None for copy in copies)
        if before is not None and after is not None:
            old_lines, old_text = {*map(fingerprint, line_matching.split(before))}, unwrapped(before)
            added = (text for text in line_matching.split(after) if fingerprint(text) not in old_lines)
            new.update(text for text in added if text not in touched_up and unwrapped(text) not in old_text)
    return [line for line in lines if line.added_by and not line.removed_by and line.text in new]


def _describe_swap(swap: Swap) -> str:
    """Format a renamed word as ``old to new``."""
    return " to ".join(texts.safe(name.decode(), most=_MAX_NAME_CHARACTERS) for name in swap)
