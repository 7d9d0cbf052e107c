"""When an edit misses its text, show what somebody else has just changed there, so that the retry needs no reading.

Functions may raise `CheckoutError`.
"""

from __future__ import annotations

import os
import time
import zlib
from collections.abc import Sequence

from synapse_git.base import repo_paths
from synapse_git.history.recording.recorder import Recorder
from synapse_git.history.storage.store import Stored
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.calls.intent import script_text
from synapse_hub.guard.calls.intent.call_intent import Intent
from synapse_hub.guard.line_authors.work_owners import WorkOwners
from synapse_hub.guard.notices import excerpts
from synapse_hub.guard.notices.others_edits import OthersEdits
from synapse_hub.guard.sessions.notices import Notices
from synapse_hub.shell.files import programs
from synapse_hub.shell.model.command import joined

_RECENT_S = 600.0
_MAX_ENTRIES = 20
MAX_NAMED_FILES = 20
MAX_SHOWN_FILES = 3


def explain_edit(notices: Notices, work: WorkOwners, run: HookRun) -> None:
    """Tell the agent why its edit tool may have failed."""
    edited = run.event.edited_paths
    for here, _ in run.checkouts.locate(edited):
        watched = work.checkout(here)
        paths = work.files(here, edited)
        watched.sync_files(paths)
        _tell(notices, run, watched.recorder, recent_edits(watched.recorder, paths, run.agent))


def explain_command(notices: Notices, work: WorkOwners, run: HookRun, intent: Intent, began: float) -> None:
    """Tell the agent why a command has not changed a file that it was to edit. ``began``: in Unix seconds."""
    targets = _edited_by(intent)[:MAX_NAMED_FILES]
    for here, _ in run.checkouts.locate(targets):
        recorder = work.checkout(here).recorder
        paths = [path for path in work.files(here, targets) if not _has_written(recorder, path, run.agent, began)]
        files = recent_edits(recorder, paths, run.agent)
        # `sed` and `replace` miss silently, a later command may hide the status, and Codex reports none.
        if not run.event.failed:
            files = [file for file in files if excerpts.missed_by(run.event.command, file.blocks(), file.lines)]
        _tell(notices, run, recorder, files)


def _edited_by(intent: Intent) -> list[str]:
    """List the absolute paths that a command line names for writing, in inline scripts too. Git edits no text."""
    paths = list(intent.edits)
    for command in intent.commands:
        if command.program in ("git", "synapse-git"):
            continue
        paths += [change.path for change in command.changes if change.path]
        if not command.directory or programs.writes_besides(command) == "nothing":
            continue
        inline_code = [word for word in command.words[1:] if word and "(" in word]
        for script in filter(script_text.can_write, [*inline_code, *command.input]):
            code = script_text.without_reads(script_text.code_of(script))
            named = script_text.named_files(code, script_text.possible_paths(code), command.directory)
            paths += [joined(command.directory, path) for path in sorted(named)]
    return [path for path in dict.fromkeys(paths) if path != os.devnull]


def _latest(recorder: Recorder, path: str, since: float) -> list[Stored]:
    """The file's last changes since that Unix time, oldest first."""
    latest = recorder.store.latest_entries_of(recorder.id, path, _MAX_ENTRIES)
    return [stored for stored in reversed(latest) if stored.entry.at >= since]


def _has_written(recorder: Recorder, path: str, agent: str, since: float) -> bool:
    return any(stored.entry.writer.may_be(agent) for stored in _latest(recorder, path, since))


def recent_edits(
    recorder: Recorder, paths: Sequence[str], agent: str, within_s: float = _RECENT_S
) -> list[OthersEdits]:
    """Find what others than ``agent`` have changed in ``paths`` within the last ``within_s`` seconds."""
    files = []
    for path in paths:
        latest = _latest(recorder, path, time.time() - within_s)
        if changes := [stored for stored in latest if not stored.entry.writer.may_be(agent)]:
            files.append(OthersEdits(recorder, changes))
    return files


def _tell(notices: Notices, run: HookRun, recorder: Recorder, files: Sequence[OthersEdits]) -> None:
    if not files:
        return
    shown = files[:MAX_SHOWN_FILES]
    text = "\n".join(describe(shown, run.agent, run.event.command or str(run.event.arguments)))
    # Two hooks may report one failure. A miss at another place of the same file is news.
    text_key = f"miss {zlib.crc32(text.encode(errors='replace'))}"
    notices.say(run.agent, f"synapse-git: {text}", [text_key, *(file.key for file in shown)])
    notices.mark_reported(run.agent, "change", recorder.store, recorder.tree.root, [file.path for file in shown])


def describe(files: Sequence[OthersEdits], agent: str, call_text: str) -> list[str]:
    """Word who changed each of the first files, and quote the changed lines. Those that the call missed come first."""
    shown = files[:MAX_SHOWN_FILES]
    rows = []
    for file in shown:
        heading = f"{file.who} changed {repo_paths.show(file.path)}."
        blocks = file.blocks() if file.is_tracked else []  # an untracked file may hold secrets
        if file.is_deletion:
            rows.append(f"{file.describe_deletion(agent)}.")
        elif blocks:
            missed = excerpts.missed_by(call_text, blocks, file.lines)
            rows.append(f"{heading} Those lines now read:")
            rows += excerpts.numbered([*missed, *blocks], file.lines, excerpts.room_for(missed, len(shown)))
        else:
            rows.append(f"{heading} Read it again, then repeat your edit.")
    return rows
