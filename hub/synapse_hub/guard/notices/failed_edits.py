"""When an agent's edit does not find the text to replace, show what somebody else has just changed in that file.

The agent can then retry without reading the file again. `explain_edit` handles edit tools, and `explain_command`
handles shell commands such as ``sed -i``. Functions may raise `CheckoutError`.
"""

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
    """Tell the agent why a command did not change a file that it was meant to edit.

    ``began`` is the Unix time at which the command started.
    """
    targets = _edited_by(intent)[:MAX_NAMED_FILES]
    for here, _ in run.checkouts.locate(targets):
        recorder = work.checkout(here).recorder
        paths = [path for path in work.files(here, targets) if not _has_written(recorder, path, run.agent, began)]
        files = recent_edits(recorder, paths, run.agent)
        # A command that did not report a failure may still have missed its text. `sed` and `str.replace` then do
        # nothing silently, a later command may hide the exit status, and Codex reports no status. So keep the files
        # from which the command quotes text that is no longer there.
        if not run.event.failed:
            files = [file for file in files if excerpts.missed_by(run.event.command, file.blocks(), file.lines)]
        _tell(notices, run, recorder, files)


def _edited_by(intent: Intent) -> list[str]:
    """List the absolute paths that a command line names for writing, including paths in inline scripts.

    Git commands are skipped, because they do not edit text.
    """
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
    """Return the file's latest changes since the Unix time ``since``, oldest first."""
    latest = recorder.store.latest_entries_of(recorder.id, path, _MAX_ENTRIES)
    return [stored for stored in reversed(latest) if stored.entry.at >= since]


def _has_written(recorder: Recorder, path: str, agent: str, since: float) -> bool:
    return any(stored.entry.writer.may_be(agent) for stored in _latest(recorder, path, since))


def recent_edits(
    recorder: Recorder, paths: Sequence[str], agent: str, within_s: float = _RECENT_S
) -> list[OthersEdits]:
    """Return what anybody other than ``agent`` has changed in ``paths`` within the last ``within_s`` seconds."""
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
    # Two hooks may report the same failure, so the notice has a key that prevents repeats. The key depends on the text,
    # so that a miss at another place in the same file is still reported.
    text_key = f"miss {zlib.crc32(text.encode(errors='replace'))}"
    notices.say(run.agent, f"synapse-git: {text}", [text_key, *(file.key for file in shown)])
    notices.mark_reported(run.agent, "change", recorder.store, recorder.tree.root, [file.path for file in shown])


def describe(files: Sequence[OthersEdits], agent: str, call_text: str) -> list[str]:
    """Return lines of text that say who changed each of the first few files, and quote the changed lines.

    Changes that the tool call in ``call_text`` ran into have priority.
    """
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
