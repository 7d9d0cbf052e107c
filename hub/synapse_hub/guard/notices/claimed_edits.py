"""Stop an agent whose script has changed a file that somebody else has claimed.

An edit tool's call is refused before it runs. What a script writes is known only afterwards, so the agent gets a notice
instead, with a command that takes the change back. Start at `tell`.

To find a safe command, this module reads the edit history. There, a checkout's `Recorder` has stored an `Entry` for
each change of a file, with its writer and the id of the tool call that made it.
"""

import math
import os
from collections import defaultdict
from collections.abc import Sequence
from itertools import takewhile
from typing import NamedTuple

from synapse_git.base import package_managers, path_lists, texts
from synapse_git.base.repo_paths import covers, from_wire, show
from synapse_git.history.recording.recorder import Recorder
from synapse_git.history.storage.records import Entry
from synapse_git.history.storage.store import FileSet
from synapse_git.repo import uncommitted
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.spelling import Spelling
from synapse_hub.checkouts.changed_paths import in_tree
from synapse_hub.core.events import ForeignEditSeen
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.claims.checking.checks import ClaimChecks
from synapse_hub.guard.line_authors.work_owners import WorkOwners
from synapse_hub.guard.notices import claim_wording
from synapse_hub.guard.rules.model.facts import Place
from synapse_hub.guard.rules.wording import advice
from synapse_hub.service.services import Services

# How many of a file's latest changes are read.
_MAX_ENTRIES = 50
# A tool call is assumed to take at most this long.
_MAX_CALL_S = 3600.0
# A rename sets a file's ctime but not its mtime. If they differ by more than this, the file may have been renamed.
_MAX_CTIME_LAG_NS = 1_000_000_000
# By a file's code in `git status --porcelain`, the Git command that returns the file to its state in HEAD. A file that
# has both staged and unstaged changes has none, because the staged ones may be older than the call.
_RESTORING_COMMANDS = {
    **dict.fromkeys([b" M", b" D", b" T"], "restore"),
    **dict.fromkeys([b"M ", b"D ", b"T ", b"A "], "restore --staged --worktree"),
    b"??": "clean -f",
}


class _FileChanges(NamedTuple):
    """The latest changes of one file, newest first.

    Attributes:
        of_last_call: the changes by the agent's last tool call. It is empty if somebody else changed the file last.
        earlier: the changes before those, by anybody.
    """

    of_last_call: list[Entry]
    earlier: list[Entry]


def tell(services: Services, work: WorkOwners, claims: ClaimChecks, run: HookRun) -> bool:
    """Tell the agent, in the answer to this hook, of its new changes of claimed files. Return true if there are any.

    Raises: CheckoutError.
    """
    state = services.hub.state
    notices = claims.lines.sessions.notices
    has_notice = False
    # A "foreign edit" is a change, which nothing has stopped, of a file that somebody else holds.
    for _, seen_at, edit in state.foreign_edits.items():
        notice_key = f"claimed edit {seen_at}"
        if edit.agent != run.agent or notices.has_told(run.agent, notice_key):
            continue
        worktree = state.worktrees.get(edit.worktree)
        here = run.checkouts.around(from_wire(worktree.root)) if worktree else None
        lines = []
        if here:
            recorder = work.checkout(here).recorder
            lines = _notice(recorder, claims, here, edit, services.hub.now())
        # Even an empty text marks the key as told, so that this edit is not examined again.
        notices.say(run.agent, "\n".join(lines), [notice_key])
        if lines:
            has_notice = True
    return has_notice


def _notice(recorder: Recorder, claims: ClaimChecks, here: Checkout, edit: ForeignEditSeen, now: float) -> list[str]:
    """Return the lines of the notice, or none if the change is gone or the claim has ended."""
    # Claims may have case-folded paths. `Spelling` restores the real case.
    edited = Spelling(here).all(edit.paths)
    paths = [path for path in edited if _may_have_changes(recorder, path, edit.agent)]
    violated_keys = {holder.key for holder in edit.holders}
    current_claims = [*claims.lines.claims_on(here, path) for path in paths]
    violated = [claim for claim in current_claims if claim.key in violated_keys]
    if not violated:
        return []
    shown = texts.few([show(path) for path in paths])
    lines = [f"synapse-git: Stop: you changed {shown}, which somebody else has claimed."]
    lines += claim_wording.describe(violated, paths, now)
    # The event of a large edit lists only some of its files.
    are_all_files_known = len(edit.paths) == edit.paths_total
    companions = _own_companions(recorder, paths, edit.agent)
    taken_back = [*paths, *companions]
    command = _take_back_command(recorder, claims, here, taken_back, edit.agent) if are_all_files_known else ""
    if command:
        if companions:
            lines.append(f"That includes {path_lists.few(companions)}: a manifest and its lock file must match.")
        lines.append(f"Take it back first:  {command}")
    else:
        lines.append("Do not restore those files or change them further. Tell the user what you have changed there.")
    are_all_held_by_user = all(claims.persons.is_persons(claim) for claim in violated)
    if not are_all_held_by_user:
        lines.append(claim_wording.how_to_wait(claims.lines.sessions, edit.agent, here, paths))
    return lines


def _own_companions(recorder: Recorder, paths: Sequence[str], agent: str) -> list[str]:
    """Return the manifests and lock files that belong with ``paths``, and that the agent has changed too."""
    companions = package_managers.companions(paths, recorder.store.paths(recorder.id, FileSet.NOT_IGNORED))
    return [path for path in companions if _may_have_changes(recorder, path, agent)]


def _may_have_changes(recorder: Recorder, path: str, agent: str) -> bool:
    """Return true if the file may still have uncommitted changes of ``agent``."""
    state = recorder.store.file(recorder.id, path)
    if state is None:
        # A submodule's files are recorded separately, so nothing is known of them here.
        return any(covers(submodule, path) for submodule in recorder.tree.submodules())
    return any(owner.may_be(agent) for owner in state.ownership.owners)


def _take_back_command(
    recorder: Recorder, claims: ClaimChecks, here: Checkout, paths: Sequence[str], agent: str
) -> str:
    """Return a command that takes back one call's changes of ``paths`` and nothing else, or '' if there is none."""
    files = [_read_changes(recorder, path, agent) for path in paths]
    if not all(file.of_last_call for file in files):
        return ""
    first_changes = [file.of_last_call[-1] for file in files]
    # Taking back one half of a move would delete the only copy of what was moved.
    if _has_call_deleted_another_file(recorder, paths, agent, first_changes) or _looks_renamed(recorder, paths):
        return ""
    all_matched_head = all(change.before is None for change in first_changes)
    # If the claim was taken in this checkout, the guard would refuse the agent's `git restore`.
    if all_matched_head and not claims.lines.claimed_here(agent, here, in_tree(paths, here)):
        return _git_commands_to_restore(here, paths)
    # `synapse-git undo` keeps the changes of others. But it takes back all that the agent did since the last prompt.
    earlier_changes = [*file.earlier for file in files]
    if any(change.writer.may_be(agent) for change in earlier_changes):
        return ""
    return advice.undo_last_turn(Place(here.root, is_current=False), paths)


def _has_call_deleted_another_file(
    recorder: Recorder, paths: Sequence[str], agent: str, changes: Sequence[Entry]
) -> bool:
    """Return true if a tool call that made ``changes`` has also deleted a file that is not among ``paths``."""
    call_ids = {change.call for change in changes}
    since = min(change.at for change in changes) - _MAX_CALL_S
    for stored in recorder.store.entries_naming(agent, since, math.inf):
        is_another_file = stored.worktree != recorder.id or stored.path not in paths
        if is_another_file and stored.entry.call in call_ids and _is_deletion(stored.entry):
            return True
    return False


def _is_deletion(change: Entry) -> bool:
    return not change.after.mode


def _looks_renamed(recorder: Recorder, paths: Sequence[str]) -> bool:
    """Return true if a file's times suggest a rename. A move from outside the checkout leaves no other trace."""
    for path in paths:
        state = recorder.store.file(recorder.id, path)
        if state and state.stamp.changed_ns - state.stamp.modified_ns > _MAX_CTIME_LAG_NS:
            return True
    return False


def _git_commands_to_restore(here: Checkout, paths: Sequence[str]) -> str:
    """Return Git's commands that return ``paths`` to their state in HEAD, or '' if that could lose staged changes."""
    options = ["--porcelain", "-z", "--no-renames", "--untracked-files=all"]
    status = uncommitted.ask(here.root, ["status", *options, "--", *uncommitted.specs(paths)])
    files_by_command = defaultdict[str, list[str]](list)
    for row in status.split(b"\0")[:-1]:
        code, path = row[:2], row[3:]
        if code not in _RESTORING_COMMANDS:
            return ""
        files_by_command[_RESTORING_COMMANDS[code]].append(os.fsdecode(path))
    place = Place(here.root, is_current=False)
    return " && ".join(advice.git_on_files(place, command, files) for command, files in files_by_command.items())


def _read_changes(recorder: Recorder, path: str, agent: str) -> _FileChanges:
    latest = recorder.store.latest_entries_of(recorder.id, path, _MAX_ENTRIES)
    # A `late` entry is no change. It only adds the delayed backup of an earlier change.
    changes = [stored.entry for stored in latest if not stored.entry.late]

    def is_of_last_call(change: Entry) -> bool:
        return change.writer.agents == (agent,) and change.call == changes[0].call

    of_last_call = list(takewhile(is_of_last_call, changes))
    return _FileChanges(of_last_call, earlier=changes[len(of_last_call) :])
