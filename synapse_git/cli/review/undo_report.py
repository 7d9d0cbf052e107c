"""What `undo` has done, or would do, in words."""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from typing import Any

import msgspec

from synapse_git.base import repo_paths, texts
from synapse_git.changes.undo.request import Offer
from synapse_git.changes.work.checkout_work import Work
from synapse_git.cli.common import turn_access, work_access
from synapse_git.cli.common.context import Context
from synapse_git.cli.review.undo_advice import Row, UndoAdvice
from synapse_git.history.lines.writers import YOU

_SHOWN = 30
_MAX_TYPED_PATHS = 10
_RESULTS = {"deleted": "deleted", "clean": "restored to HEAD", "restored": "restored (ignored by Git)"}
_KEPT_VERSIONS = {
    "ignored": "Not undone, since these ignored files may also have been written by others or in later turns:",
    "unstaged": "The index had lines that were not in the file. Its version is kept:",
}


def lines(context: Context, work: Work, writer: str, answer: Mapping[str, Any], advice: UndoAdvice) -> list[str]:
    """``answer``: that of the route ``/v2/undo``."""
    done, left, turns = answer["undone"], answer["left"], answer.get("turns")
    is_dry = "patch" in answer
    what = f"the changes by {work_access.called(context, writer)}"
    if turns:
        what = turn_access.called(writer, turns[0], turns[-1])
    if chosen := changes(answer):
        what = f"a part of {what} ({texts.few([offer.place for offer in chosen])})"
    report = _undone(context, writer, done, f"{'Would undo' if is_dry else 'Undid'} {what}")
    if not done and not left and not answer.get("ignored"):
        report += _nothing(context, writer, what, answer, advice)
    if answer.get("refused"):
        report.append(f"Cannot undo {what}. Nothing was changed:")
    elif left:
        report.append("Would leave:" if is_dry else "Not undone:")
    report += left_rows(context, work, writer, left)
    report += _next_steps(answer, advice)
    for key, heading in _KEPT_VERSIONS.items():
        if answer.get(key):
            report += [
                heading,
                *_limited([f"  {_path(file)}: {_way_back(context, work, file)}" for file in answer[key]]),
            ]
    report += _unchecked_note(answer.get("unchecked", ()))
    if not is_dry and any(file.get("committed") for file in done):
        report.append("No commit was changed. The undo is an uncommitted change of these files.")
    if is_dry:
        report.append("This was a dry run. Nothing was changed.")
    elif kept := [repo_paths.from_wire(file["path"]) for file in done if file["kept"]]:
        report.append(f"Reverse it: {_reversal(context, work, kept, answer.get('id', ''))}")
    return report


def _next_steps(answer: Mapping[str, Any], advice: UndoAdvice) -> list[str]:
    left, turns, is_refused = answer["left"], answer.get("turns") or (), bool(answer.get("refused"))
    report = []
    doubtful = [place for place in left if place["why"] == "doubtful"]
    if doubtful and not is_refused:
        report += advice.for_doubtful(doubtful, turns)
    if adopted := [place for place in left if place["why"] == "inherited"]:
        report.append(advice.for_adopted(adopted, turns))
    if is_refused:
        report += advice.ways_out(left, turns, is_part="changes" in answer)
    if committed := [place for place in left if place["why"] == "committed"]:
        report.append(advice.for_committed(committed, turns, is_refused=is_refused))
    return report


def changes(answer: Mapping[str, Any]) -> list[Offer]:
    """The changes that the hub has listed, or that were chosen."""
    rows = answer.get("changes", ())
    return [msgspec.convert({**row, "path": repo_paths.from_wire(row["path"])}, Offer) for row in rows]


def left_rows(context: Context, work: Work, writer: str, left: Sequence[Row]) -> list[str]:
    """Each place with the reason why it stays."""
    rows = [f"  {_place(place)}: {_why(context, work, writer, place)}" for place in left]
    return _limited(list(dict.fromkeys(rows)))  # two files may have had one name


def _unchecked_note(paths: Sequence[repo_paths.WirePath]) -> list[str]:
    if not paths:
        return []
    from synapse_git.changes.dividing import unchecked  # slow to load

    return [f"note: {unchecked.note([*map(repo_paths.from_wire, paths)])}"]


def _undone(context: Context, writer: str, done: Sequence[Row], heading: str) -> list[str]:
    sure = [file for file in done if not file.get("guessed")]
    guessed = [file for file in done if file.get("guessed")]
    report = [f"{heading}:"] if done else []
    report += _limited([f"  {_path(file)}: {_result(context, writer, file)}" for file in sure])
    if guessed:
        report.append("These changed while its commands ran, so anything saved by hand at that moment goes too:")
        report += _limited([f"  {_path(file)}: {_result(context, writer, file)}" for file in guessed])
    return report


def _nothing(context: Context, writer: str, what: str, answer: Mapping[str, Any], advice: UndoAdvice) -> list[str]:
    if not answer.get("turns"):
        return [f"Nothing to undo: no uncommitted changes by {work_access.called(context, writer)}."]
    report = [f"Nothing to undo: no change of {what} is in the files. There was none, or it is undone already."]
    if earlier := answer["earlier_turn"]:
        report.append(f"The previous turn with changes: {advice.for_turn(earlier)}")
    return report


def _result(context: Context, writer: str, file: Row) -> str:
    if file.get("conflict_markers"):
        return "undone; its conflict markers are back"
    if file["result"] != "modified":
        return _RESULTS[file["result"]]
    if file.get("committed"):
        return "undone, as an uncommitted change"
    names = file.get("writers") or ()
    doubtful = [name for name in names if name.endswith(f" or {YOU}")]
    others = [name for name in names if name != writer and name not in doubtful]
    staying = [_changes_of(context, others)] if others else []
    staying += [_changes_of(context, [writer], "other changes")] if writer in names and writer not in doubtful else []
    if doubtful and work_access.acting_agent(context):
        staying.append("changes that may be the user's")
    elif doubtful:
        staying.append("changes that may be yours")
    return f"undone; {' and '.join(staying) or 'other changes'} stay"


def _changes_of(context: Context, names: Sequence[str], what: str = "changes") -> str:
    """``your changes``, ``claude-2's and your changes``."""
    called = (work_access.called(context, name) for name in names)
    return " and ".join(map(_possessive, called)) + f" {what}"


def _possessive(name: str) -> str:
    return "your" if name == YOU else f"{name}'s"


def _why(context: Context, work: Work, writer: str, place: Row) -> str:
    if place["why"] == "submodule":
        git = f"git -C {work_access.typed_path(work.tree.root)} --literal-pathspecs"
        path = texts.shell(repo_paths.from_wire(place["path"]))
        return f"it is a submodule. To reset it: {git} submodule update -- {path}"
    later = [f"turn {number}" for number in place.get("turns", ())]
    names = [name for name in place["writers"] if not (later and name == writer)]
    others = work_access.all_called(context, [*later, *names]) or "somebody"
    detail = texts.said(place["detail"], most=None)
    tied = f"an edit by {others} here depends on what would be undone"
    if others == YOU:
        tied = "your edit here depends on what would be undone"
    elif not (later or names):
        tied = "another change here depends on what would be undone"
    if detail:
        tied += f" ({detail})"
    return {
        "built_on": tied,
        "unconfirmed": "it changed during a call that may not have run yet. Try again later, or add --force",
        "unverified": f"{detail}. Edit it by hand, or add --force and check the result",
        "shared": f"some of it is also by {others}",
        "inherited": "some of it is adopted. If an ended session wrote that, name the file; otherwise ask the user",
        "no_copy": "the history has no copy of it (too large, or excluded). To undo it permanently, add --force",
        "conflict": "it has an unresolved conflict",
        "committed": "some or all of the change is committed",
        "written_again": "its lines were since removed and rewritten, for example by a stash or a later turn",
    }.get(place["why"], detail)


def _way_back(context: Context, work: Work, file: Row) -> str:
    if not file["at"]:
        return "the history has no earlier copy"
    moment = time.strftime("%Y-%m-%dT%H:%M:%S", time.localtime(file["at"]))
    return f"{_recover(context, work, [repo_paths.from_wire(file['path'])])} --at {moment}"


def _reversal(context: Context, work: Work, paths: Sequence[str], undo_id: str) -> str:
    """The command that reverses the undo of the sorted ``paths``."""
    if not undo_id:  # a hub of an earlier release sends none
        return _recover(context, work, paths)
    if len(paths) > _MAX_TYPED_PATHS:  # the id selects the same files in the directory above them
        paths = [next(above for above in repo_paths.upwards(paths[0]) if repo_paths.covers(above, paths[-1]))]
    return f"{_recover(context, work, paths)} --undo {texts.shell(undo_id)}"


def _recover(context: Context, work: Work, paths: Sequence[str]) -> str:
    if context.directory_option or work_access.is_elsewhere(context, work):
        typed = " ".join(texts.shell_path(path or ".") for path in paths)
        return f"synapse-git recover -C {work_access.typed_path(work.tree.root)} {typed}"
    return f"synapse-git recover {' '.join(work_access.typed_path(work.tree.full(path)) for path in paths)}"


def _path(row: Row) -> str:
    return repo_paths.show(repo_paths.from_wire(row["path"]))


def _place(place: Row) -> str:
    return f"{_path(place)}:{place['line']}" if place["line"] else _path(place)


def _limited(rows: Sequence[str]) -> list[str]:
    return [*rows[:_SHOWN], *([f"  and {len(rows) - _SHOWN} more"] if len(rows) > _SHOWN else [])]
