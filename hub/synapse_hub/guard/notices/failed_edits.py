"""When an edit misses its text, show what somebody else has just changed there, so that the retry needs no reading.

Functions may raise `CheckoutError`.
"""

from __future__ import annotations

import math
import os
import time
import zlib
from collections.abc import Sequence

from synapse_git.base import repo_paths, texts
from synapse_git.history.lines import line_matching
from synapse_git.history.recording.recorder import Recorder
from synapse_git.history.storage.store import Stored
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.calls.intent import patch_context, script_text
from synapse_hub.guard.calls.intent.call_intent import Intent, input_digest
from synapse_hub.guard.calls.intent.patch_hunks import PatchHunk
from synapse_hub.guard.denial import Denied, Explanation
from synapse_hub.guard.notices import excerpts
from synapse_hub.guard.notices.others_edits import OthersEdits
from synapse_hub.guard.rules.model.scene import Guard
from synapse_hub.shell.files import programs
from synapse_hub.shell.model.command import joined

_RECENT_S = 600.0
_MAX_ENTRIES = 20
_MAX_NAMED_FILES = 20
_MAX_SHOWN_FILES = 3


def explain_edit(guard: Guard, run: HookRun) -> None:
    """Tell the agent why its edit tool may have failed."""
    edited = run.event.edited_paths
    for here, _ in run.checkouts.locate(edited):
        watched = guard.work.checkout(here)
        paths = guard.work.files(here, edited)
        watched.sync_files(paths)
        _tell(guard, run, watched.recorder, _recent_edits(watched.recorder, paths, run.agent))


def explain_command(guard: Guard, run: HookRun, intent: Intent, began: float) -> None:
    """Tell the agent why a command has not changed a file that it was to edit. ``began``: in Unix seconds."""
    targets = _edited_by(intent)[:_MAX_NAMED_FILES]
    for here, _ in run.checkouts.locate(targets):
        recorder = guard.work.checkout(here).recorder
        paths = [path for path in guard.work.files(here, targets) if not _has_written(recorder, path, run.agent, began)]
        files = _recent_edits(recorder, paths, run.agent)
        # `sed` and `replace` miss silently, a later command may hide the status, and Codex reports none.
        if not run.event.failed:
            files = [file for file in files if excerpts.missed_by(run.event.command, file.blocks(), file.lines)]
        _tell(guard, run, recorder, files)


def check_patch(guard: Guard, run: HookRun, intent: Intent) -> None:
    """Stop a patch that cannot apply where another agent has edited. No hook would follow its failure.

    An exact repeat is not stopped, in case the tool matches more loosely than we expect.

    Raises:
        Denied: with the lines as they are now.
    """
    misfits = patch_context.misfits(intent, run.event.arguments)
    files = []
    for full_path, hunks in list(misfits.items())[:_MAX_NAMED_FILES]:
        for here, _ in run.checkouts.locate([full_path]):
            recorder = guard.work.checkout(here).recorder
            for file in _recent_edits(recorder, guard.work.files(here, [full_path]), run.agent, within_s=math.inf):
                if not file.is_deletion and guard.claims.lines.is_exclusive(run.agent, here, recorder, file.path):
                    return  # the claim would refuse a corrected patch too
                if _meets_agents_edit(file, hunks):
                    files.append(file)
    notices = guard.sessions.notices
    if not files or not notices.first(run.agent, f"misfit {input_digest(run.event)}"):
        return
    quoted = "".join(hunk.old for hunks in misfits.values() for hunk in hunks)
    paths = texts.few([repo_paths.show(file.path) for file in files])
    reason = f"This patch does not apply. Failed to find its expected lines in {paths}."
    way = "Correct the patch. If you are sure that it applies, repeat it unchanged."
    notices.remember(run.agent, [file.key for file in files[:_MAX_SHOWN_FILES]])
    raise Denied(Explanation(reason, (way,), tuple(_describe(files, run.agent, quoted))))


def _meets_agents_edit(file: OthersEdits, hunks: Sequence[PatchHunk]) -> bool:
    """Did a hunk fit before another agent's edit, or does it replace a line of that edit?"""
    if not any(stored.entry.writer.agents for stored in file.changes):
        return False
    for content in file.earlier_contents():
        if len(patch_context.missing_in(content, hunks)) < len(hunks):
            return True
    replaced: set[bytes] = set()
    for hunk in hunks:
        old, new = (line_matching.split(text.encode(errors="replace")) for text in (hunk.old, hunk.new))
        replaced |= set(old) - set(new)
    return not replaced.isdisjoint(file.changed_lines())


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


def _recent_edits(
    recorder: Recorder, paths: Sequence[str], agent: str, within_s: float = _RECENT_S
) -> list[OthersEdits]:
    files = []
    for path in paths:
        latest = _latest(recorder, path, time.time() - within_s)
        if changes := [stored for stored in latest if not stored.entry.writer.may_be(agent)]:
            files.append(OthersEdits(recorder, changes))
    return files


def _tell(guard: Guard, run: HookRun, recorder: Recorder, files: Sequence[OthersEdits]) -> None:
    if not files:
        return
    notices, shown = guard.sessions.notices, files[:_MAX_SHOWN_FILES]
    text = "\n".join(_describe(shown, run.agent, run.event.command or str(run.event.arguments)))
    # Two hooks may report one failure. A miss at another place of the same file is news.
    text_key = f"miss {zlib.crc32(text.encode(errors='replace'))}"
    notices.say(run.agent, f"synapse-git: {text}", [text_key, *(file.key for file in shown)])
    notices.cover(run.agent, "change", recorder.store, recorder.tree.root, [file.path for file in shown])


def _describe(files: Sequence[OthersEdits], agent: str, call_text: str) -> list[str]:
    shown = files[:_MAX_SHOWN_FILES]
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
