"""Which files the steps of the open calls have written so far. It is kept in memory only."""

from __future__ import annotations

import threading
from collections.abc import Iterable
from typing import NamedTuple

from synapse_git.history.attribution import Call, Changed
from synapse_git.history.evidence import Earlier, Evidence, Finding
from synapse_git.history.writing_steps import Kind


class _Write(NamedTuple):
    """``at``: the file's change time."""

    what: Earlier
    at: float


class StepWrites:
    """Safe for several threads."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        # By agent and call, then by absolute path and the step's number.
        self._writes: dict[tuple[str, str], dict[tuple[str, int], _Write]] = {}

    def note(self, changed: Changed, finding: Finding) -> None:
        """An edit tool is left out: it may be seen in the middle of its write."""
        has_written_text = finding.is_whole_edit or finding.evidence > Evidence.TARGET
        if not (has_written_text or finding.evidence is Evidence.TARGET) or len(finding.agents) > 1:
            return
        write = _Write(Earlier.WROTE_TEXT if has_written_text else Earlier.WROTE, changed.at)
        with self._lock:
            for suspect in finding.suspects:
                if suspect.step.kind is not Kind.EDIT:
                    writes = self._writes.setdefault((suspect.agent, suspect.call), {})
                    writes.setdefault((changed.path, suspect.number), write)

    def earlier(self, changed: Changed, call: Call, number: int) -> Earlier:
        """What the step with this number has done to the file before that change."""
        with self._lock:
            write = self._writes.get((call.agent, call.id), {}).get((changed.path, number))
        return write.what if write and write.at < changed.at else Earlier.NOTHING

    def paths(self, call: Call) -> list[str]:
        with self._lock:
            return [*dict.fromkeys(path for path, _ in self._writes.get((call.agent, call.id), ()))]

    def forget(self, call: Call) -> None:
        with self._lock:
            self._writes.pop((call.agent, call.id), None)

    def keep_only(self, calls: Iterable[Call]) -> None:
        kept = {(call.agent, call.id) for call in calls}
        with self._lock:
            self._writes = {key: writes for key, writes in self._writes.items() if key in kept}
