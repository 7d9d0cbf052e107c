"""Print the result of a successful `commit`, as text or as JSON.

The notes say what stayed uncommitted, which of other writers' changes went in, and whether the commit may be untested.
A "writer" is an agent or the user.
"""

from collections.abc import Sequence

from synapse_git.base import repo_paths, texts
from synapse_git.changes.commit import adjustments, enclosed_lines
from synapse_git.changes.commit import planning as commit_plan
from synapse_git.changes.commit.committing import CommitResult, Part
from synapse_git.changes.separability import unchecked
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, names_of, written_by
from synapse_git.cli.commit import commit_enclosed, commit_numbers, commit_tested
from synapse_git.cli.commit.commit_call import CommitCall
from synapse_git.cli.common import output, work_access
from synapse_git.cli.common.context import Context
from synapse_git.client.commit_requests import JointResult
from synapse_git.history.lines import line_owners
from synapse_git.history.lines.writers import NOBODY, YOU, Chosen, Writers

_SHOWN = 10


def show(
    context: Context,
    work: CheckoutChanges,
    request: commit_plan.CommitSpec,
    names: Sequence[str],
    plan: commit_plan.Plan,
    outcome: CommitResult,
    call: CommitCall,
) -> None:
    """Print the result. ``names`` has the writers of ``request``, and the other agents if it is a joint commit."""
    # Some commits leave out lines on purpose, and need no warning about that: the user's own commit, a commit of chosen
    # turns, and a commit with `--no-corrections`.
    is_whole_work = YOU not in names and not call.turns and not request.without_corrections
    # "Enclosed" lines were left out although they lie between the committed writers' lines.
    enclosed = enclosed_lines.find(plan.parts, written_by(*names)) if is_whole_work else []
    if context.json:
        document = _document(work, names, plan, outcome, call.amended)
        if enclosed:
            document["enclosed"] = commit_enclosed.document(enclosed)
        output.structure(document)
    else:
        _report(context, work, names, plan, outcome, request.writers)
    commit_enclosed.mention(context, work, names[0], enclosed)


def show_joint(context: Context, result: JointResult) -> None:
    """Print the result of a joint commit, which another agent has made with this agent's changes in it."""
    if context.json:
        output.structure({"commit": result.commit, "writers": result.writers, "files": result.files})
        output.message(result.report)
    else:
        output.result(result.report)


def _document(
    work: CheckoutChanges, names: Sequence[str], plan: commit_plan.Plan, outcome: CommitResult, amended: str
) -> dict[str, object]:
    planned, unchecked_paths = plan.parts, unchecked.paths(plan.cuts)
    chosen = written_by(*names)
    files = [file_document(part, chosen) for part in planned]
    unstaged = [{"path": repo_paths.to_wire(path), "blob": blob} for path, blob in outcome.unstaged]
    extra: dict[str, object] = {"unstaged": unstaged} if unstaged else {}
    if amended:
        extra["amended"] = amended
    if corrected := _corrected(work, plan):
        extra["corrected"] = repo_paths.paths_to_wire(corrected)
    if work.taken_doubts:
        extra["doubtful"] = repo_paths.paths_to_wire(sorted(work.taken_doubts))
    if unchecked_paths:
        extra["unchecked"] = repo_paths.paths_to_wire(unchecked_paths)
    return {"commit": outcome.commit, "writers": names, "files": files} | extra


def file_document(part: Part, chosen: Chosen) -> dict[str, object]:
    """Describe one committed file for JSON."""
    document: dict[str, object] = {
        "path": repo_paths.to_wire(part.file.path),
        "partial": part.partial,
        "others": names_of(part.file.others(chosen) | adjustments.renames_left_out(part, chosen)),
    }
    if writers := _touched_up_by(part, chosen):
        document["touched_up_by"] = names_of(writers)
    if part.own and part.own.imports:
        document["imports"] = list(part.own.imports)
    return document


def _corrected(work: CheckoutChanges, plan: commit_plan.Plan) -> list[str]:
    """Return the committed paths in which the user has corrected the agent's lines."""
    return [part.file.path for part in plan.parts if part.file.path in work.corrected_paths]


def _report(
    context: Context,
    work: CheckoutChanges,
    names: Sequence[str],
    plan: commit_plan.Plan,
    outcome: CommitResult,
    testers: Sequence[str],
) -> None:
    """Print the notes about the commit. ``testers`` are the writers whose last test run with `alone` counts."""
    if not plan.parts:
        output.result(f"No changes by {listed(names)} were added to the commit.")
        return
    planned, unchecked_paths = plan.parts, unchecked.paths(plan.cuts)
    chosen = written_by(*names)
    notes = _on_shared_files(context, work, planned, chosen)
    notes += [f"{note}." for note in adjustments.notes(planned, chosen, "The commit")]
    touched_up = {part.file.path: writers for part in planned if (writers := _touched_up_by(part, chosen))}
    if touched_up:
        whose = _called(context, NOBODY.union(*touched_up.values()))
        notes.append(f"Lines in {output.listed([*touched_up])} were committed with renames or formatting by {whose}.")
    if corrected := _corrected(work, plan):
        notes.append(
            f"The commit includes the user's corrections and additions within this work: {output.listed(corrected)}."
        )
    # These are the files whose "doubtful" changes, which may be the user's, were counted as the agent's.
    if work.taken_doubts:
        whose = "the user's" if work_access.acting_agent(context) else "yours"
        paths = output.listed(sorted(work.taken_doubts), most=_SHOWN)
        notes.append(f"The commit includes changes that are tied to this work, and may be {whose}: {paths}.")
    if unchecked_paths and not commit_tested.has_passed(context, work, testers, outcome.old_head, planned):
        notes.append(f"note: {unchecked.note(unchecked_paths)}")
    notes += commit_numbers.notes(work.tree.objects, outcome.commit, planned)
    if tested := commit_tested.note(context, work, testers, planned, outcome):
        notes.append(tested)
    replaced = [
        f"The index had lines of {repo_paths.show(path)} that were not in the file. To see them: git show {blob}"
        for path, blob in outcome.unstaged
    ]
    if notes or replaced:
        output.result("\n".join([*notes, *replaced]))


def _on_shared_files(context: Context, work: CheckoutChanges, parts: Sequence[Part], chosen: Chosen) -> list[str]:
    """Return up to two notes: whose changes stay uncommitted, and whose went in because a file cannot be divided."""

    def others_in(selected_parts: Sequence[Part]) -> str:
        writers = NOBODY
        for part in selected_parts:
            writers |= part.file.others(chosen) | adjustments.renames_left_out(part, chosen)
        return _called(context, writers) or "later turns"

    notes = []
    if divided := [part for part in parts if part.partial]:
        paths = [part.file.path for part in divided]
        changes = "other changes" if any(path in work.corrected_paths for path in paths) else "changes"
        files, verb = output.listed(paths, most=_SHOWN), "was" if len(paths) == 1 else "were"
        notes.append(f"{files} {verb} partly committed: the {changes} by {others_in(divided)} stay uncommitted.")
    # A file has no owners by line unless both it and HEAD's version are text.
    indivisible = [part for part in parts if not part.partial and part.file.owned.lines is None]
    if shared := [part for part in indivisible if part.file.others(chosen)]:
        files = output.listed([part.file.path for part in shared], most=_SHOWN)
        notes.append(f"{files} cannot be divided, so the commit includes the changes by {others_in(shared)}.")
    return notes


def _touched_up_by(part: Part, chosen: Chosen) -> Writers:
    """Return the other writers who renamed or reformatted ("touched up") the chosen writers' committed lines."""
    writers = NOBODY
    content = b"\n" + (part.blob.content or b"")
    for line, touch_up in line_owners.touch_ups(part.file.owned.lines or ()):
        # A file may be committed as an earlier turn left it, without later touch-ups. So check that the content has the
        # result.
        latest = line.touch_up or touch_up
        is_committed = b"\n" + b"".join(latest.after).rstrip(b",\r\n") in content
        if is_committed and any(map(chosen, line.added_by)):
            writers |= touch_up.by
    return frozenset(writer for writer in writers if not chosen(writer))


def _called(context: Context, writers: Writers) -> str:
    return work_access.join_names(context, names_of(writers))


def listed(names: Sequence[str]) -> str:
    return " and ".join(map(texts.safe, names))
