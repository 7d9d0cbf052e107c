"""Remember which files each step (an edit or a command) of the open tool calls has written so far.

Most steps write a file only once, so a step that has already written a file is less likely to have made the next
change. This record is kept in memory only.
"""

import threading
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import NamedTuple

from synapse_git.history.attribution.evidence import Attribution, Evidence, PastWrite
from synapse_git.history.attribution.file_writers import Call, ObservedChange
from synapse_git.history.attribution.writing_steps import StepKind, WriteExtent

# A script that searches for files to change is assumed to reach the next file within this time.
_NEXT_FILE_S = 1.0


class _Write(NamedTuple):
    """What a step wrote to a file, and the file's change time after that write."""

    what: PastWrite
    at: float


@dataclass
class _CallWrites:
    """The writes of one tool call.

    Attributes:
        by_file: the first write, by absolute path and the step's index.
        last_text_at: by the step's index, when its text was last written to any file. Only steps that search for files
            have an entry.
    """

    by_file: dict[tuple[str, int], _Write] = field(default_factory=dict)
    last_text_at: dict[int, float] = field(default_factory=dict)


class StepWrites:
    """The writes of all open tool calls. Several threads may use an instance at once."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        # By agent and call.
        self._writes: dict[tuple[str, str], _CallWrites] = {}

    def note(self, changed: ObservedChange, finding: Attribution) -> None:
        """Remember that the finding's steps wrote the file, if the evidence is strong and points to one agent."""
        # `Evidence.TARGET` means that the step is known to write this file. Stronger evidence means that the step's
        # text was found in the change.
        has_written_text = finding.is_whole_edit or finding.evidence > Evidence.TARGET
        if not (has_written_text or finding.evidence is Evidence.TARGET) or len(finding.agents) > 1:
            return
        write = _Write(PastWrite.WROTE_TEXT if has_written_text else PastWrite.WROTE, changed.at)
        with self._lock:
            for suspect in finding.suspects:
                # Skip edit tools. The file may have been read in the middle of the edit's write, so the next change may
                # be from the same edit.
                if suspect.step.kind is not StepKind.EDIT:
                    writes = self._writes.setdefault((suspect.agent, suspect.call), _CallWrites())
                    writes.by_file.setdefault((changed.path, suspect.number), write)
                    if has_written_text and suspect.step.reach is WriteExtent.SEARCHED:
                        writes.last_text_at[suspect.number] = max(
                            changed.at, writes.last_text_at.get(suspect.number, 0)
                        )

    def earlier(self, changed: ObservedChange, call: Call, number: int) -> PastWrite:
        """Return what step ``number`` of ``call`` had written before this change."""
        with self._lock:
            writes = self._writes.get((call.agent, call.id)) or _CallWrites()
            write, last_text_at = writes.by_file.get((changed.path, number)), writes.last_text_at.get(number)
        if write:
            return write.what if write.at < changed.at else PastWrite.NOTHING
        return (
            PastWrite.WROTE_OTHERS if last_text_at and last_text_at < changed.at - _NEXT_FILE_S else PastWrite.NOTHING
        )

    def paths(self, call: Call) -> list[str]:
        with self._lock:
            writes = self._writes.get((call.agent, call.id)) or _CallWrites()
            return [*dict.fromkeys(path for path, _ in writes.by_file)]

    def forget(self, call: Call) -> None:
        with self._lock:
            self._writes.pop((call.agent, call.id), None)

    def keep_only(self, calls: Iterable[Call]) -> None:
        kept = {(call.agent, call.id) for call in calls}
        with self._lock:
            self._writes = {key: writes for key, writes in self._writes.items() if key in kept}
