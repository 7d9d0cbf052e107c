"""Stop an agent whose script has changed a file that somebody else has claimed.

An edit tool's call is refused before it runs. What a script writes is known only afterwards, so the agent gets a notice
instead, with a command that takes the change back. Start at `tell`.
"""

import math
import os
from collections import defaultdict
from collections.abc import Sequence
from itertools import takewhile

from synapse_git.base import texts
from synapse_git.base.repo_paths import covers, from_wire, show
from synapse_git.history.recording.recorder import Recorder
from synapse_git.history.storage.records import Entry
from synapse_git.repo import uncommitted
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.spelling import Spelling
from synapse_hub.checkouts.changed_paths import in_tree
from synapse_hub.core.events import ForeignEditSeen
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.claims.checks import ClaimChecks
from synapse_hub.guard.line_authors.work_owners import WorkOwners
from synapse_hub.guard.notices import claim_wording
from synapse_hub.guard.rules.model.facts import Place
from synapse_hub.guard.rules.wording import advice
from synapse_hub.service.services import Services

_MAX_ENTRIES = 50
_MAX_CALL_S = 3600.0
# A rename sets a file's ctime but not its mtime. If they differ by more than this, the content is older than the name.
_MAX_WRITE_NS = 1_000_000_000
# By a file's code in `git status --porcelain`, the Git command that returns the file to its state in HEAD. A file that
# has both staged and unstaged changes has none, because the staged ones may be older than the call.
_TAKE_BACK = {
    **dict.fromkeys([b" M", b" D", b" T"], "restore"),
    **dict.fromkeys([b"M ", b"D ", b"T ", b"A "], "restore --staged --worktree"),
    b"??": "clean -f",
}


def tell(services: Services, work: WorkOwners, claims: ClaimChecks, run: HookRun) -> bool:
    """Add a notice about the agent's new changes of claimed files to this answer. Return true if there is one.

    Raises: CheckoutError.
    """
    state, notices = services.hub.state, claims.lines.sessions.notices
    has_notice = False
    for _, at, edit in state.foreign_edits.items():
        key = f"claimed edit {at}"
        if edit.agent != run.agent or notices.has_told(run.agent, key):
            continue
        worktree = state.worktrees.get(edit.worktree)
        here = run.checkouts.around(from_wire(worktree.root)) if worktree else None
        lines = _notice(work.checkout(here).recorder, claims, here, edit, services.hub.now()) if here else []
        notices.say(run.agent, "\n".join(lines), [key])
        has_notice |= bool(lines)
    return has_notice


def _notice(recorder: Recorder, claims: ClaimChecks, here: Checkout, edit: ForeignEditSeen, now: float) -> list[str]:
    """Return the lines of the notice, or none if the change is gone or the claim has ended."""
    paths = [path for path in Spelling(here).all(edit.paths) if _may_have_changes(recorder, path, edit.agent)]
    tasks = {holder.key for holder in edit.holders}
    held = [claim for path in paths for claim in claims.lines.claims_on(here, path) if claim.key in tasks]
    if not held:
        return []
    lines = [f"synapse-git: Stop: you changed {texts.few([*map(show, paths)])}, which somebody else has claimed."]
    lines += claim_wording.describe(held, paths, now)
    is_complete = len(edit.paths) == edit.paths_total
    if is_complete and (command := _take_back(recorder, claims, here, paths, edit.agent)):
        lines.append(f"Take it back first:  {command}")
    else:
        lines.append("Do not restore those files or change them further. Tell the user what you have changed there.")
    if not all(map(claims.persons.is_persons, held)):
        lines.append(claim_wording.how_to_wait(claims.lines.sessions, edit.agent, here, paths))
    return lines


def _may_have_changes(recorder: Recorder, path: str, agent: str) -> bool:
    state = recorder.store.file(recorder.id, path)
    if state is None:
        # A submodule's files are recorded separately.
        return any(covers(submodule, path) for submodule in recorder.tree.submodules())
    return any(owner.may_be(agent) for owner in state.ownership.owners)


def _take_back(recorder: Recorder, claims: ClaimChecks, here: Checkout, paths: Sequence[str], agent: str) -> str:
    """Return a command that takes back one call's changes of ``paths`` and nothing else, or '' if there is none."""
    histories = [_split_at_last_call(recorder, path, agent) for path in paths]
    if not all(of_call for of_call, _ in histories):
        return ""
    # Taking back one half of a move would delete the only copy of what was moved.
    if _may_have_moved_in(recorder, paths, agent, [of_call[-1] for of_call, _ in histories]):
        return ""
    # `before` is None if the file matched HEAD. A claim that was taken in this checkout would refuse Git's command.
    were_clean = all(of_call[-1].before is None for of_call, _ in histories)
    if were_clean and not claims.lines.claimed_here(agent, here, in_tree(paths, here)):
        return _restore(here, paths)
    # `undo` keeps the changes of others, but it would also take back the agent's earlier calls of this turn.
    if any(entry.writer.may_be(agent) for _, earlier in histories for entry in earlier):
        return ""
    return advice.undo_last_turn(Place(here.root, is_current=False), paths)


def _may_have_moved_in(recorder: Recorder, paths: Sequence[str], agent: str, changes: Sequence[Entry]) -> bool:
    """Return true if the call that made ``changes`` may have moved another file to one of ``paths``."""
    calls, start = {entry.call for entry in changes}, min(entry.at for entry in changes) - _MAX_CALL_S
    for stored in recorder.store.entries_naming(agent, start, math.inf):
        is_elsewhere = stored.worktree != recorder.id or stored.path not in paths
        if is_elsewhere and stored.entry.call in calls and not stored.entry.after.mode:
            return True
    # The removal of a file outside the checkout is not recorded.
    states = filter(None, (recorder.store.file(recorder.id, path) for path in paths))
    return any(state.stamp.changed_ns - state.stamp.modified_ns > _MAX_WRITE_NS for state in states)


def _restore(here: Checkout, paths: Sequence[str]) -> str:
    """Return Git's commands that return ``paths`` to their state in HEAD, or '' if that could lose staged changes."""
    options = ["--porcelain", "-z", "--no-renames", "--untracked-files=all"]
    by_verb = defaultdict[str, list[str]](list)
    for row in uncommitted.ask(here.root, ["status", *options, "--", *uncommitted.specs(paths)]).split(b"\0")[:-1]:
        by_verb[_TAKE_BACK.get(row[:2], "")].append(os.fsdecode(row[3:]))
    if "" in by_verb:
        return ""
    place = Place(here.root, is_current=False)
    return " && ".join(advice.git_on_files(place, verb, files) for verb, files in by_verb.items())


def _split_at_last_call(recorder: Recorder, path: str, agent: str) -> tuple[list[Entry], list[Entry]]:
    """Return the file's changes by the last tool call, and the earlier ones, both newest first.

    The first list is empty unless the agent made the file's last change.
    """
    stored = recorder.store.latest_entries_of(recorder.id, path, _MAX_ENTRIES)
    # An entry that is `late` only adds a copy of an earlier change.
    entries = [one.entry for one in stored if not one.entry.late]
    of_call = [*takewhile(lambda entry: entry.writer.agents == (agent,) and entry.call == entries[0].call, entries)]
    return of_call, entries[len(of_call) :]
