"""Word the reasons to stop an agent's edit of lockable files. Each function takes what the edit is foreseen to do.

An objection refuses the edit only once, since the agent or the user may know better. This module does no I/O.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from synapse_git.base import path_lists, repo_paths, texts
from synapse_hub.guard.denial import Explanation
from synapse_hub.lockable import alert_texts
from synapse_hub.lockable.foresight import Foreseen


class Objection(NamedTuple):
    """A reason to refuse. It has one of its ``subjects`` for each file, and is void once the agent was told of all."""

    subjects: list[str]
    explanation: Explanation


def rivals(root: str, foreseen: Sequence[Foreseen]) -> Iterator[Objection]:
    """Object if another branch or checkout has an unmerged change that the checkout at ``root`` lacks."""
    paths_by_place: dict[str, list[str]] = {}
    for edit in foreseen:
        if edit.rival:
            paths_by_place.setdefault(alert_texts.describe(edit.rival), []).append(edit.change.git_path)
    for place, paths in paths_by_place.items():
        reason = f"the lockable {path_lists.few(paths)} has unmerged work {place}, which {repo_paths.show(root)} lacks"
        advice = "Change it where that work is, or after the work is merged. Otherwise tell the user."
        repeat = "Repeat the call only if the user has given that work up."
        explanation = Explanation(reason, (advice,), notes=(repeat,), code="SCOPE_CONFLICT")
        yield Objection([f"rival {root} {path} {place}" for path in paths], explanation)


def newer_versions(root: str, outdated: Sequence[Foreseen]) -> Iterator[Objection]:
    """Object to the edits of ``outdated`` files. Each newer version is a new subject."""
    if not outdated:
        return
    base = outdated[0].change.place.base
    paths = [edit.change.git_path for edit in outdated]
    reason = f"{base.shown} has a newer version of {path_lists.few(paths)}, which is lockable"
    advice = f"Get it before you edit:  cd {texts.shell(root)} && {base.command}"
    repeat = "Repeat the call only to change the old version anyway."
    subjects = [f"outdated {root} {edit.change.git_path} {edit.newer}" for edit in outdated]
    yield Objection(subjects, Explanation(reason, (advice,), notes=(repeat,)))


def absent_holders(foreseen: Sequence[Foreseen]) -> Iterator[Objection]:
    """Object if an edit takes a file over from a colleague who is offline, and may have changed it further."""
    paths_by_holder: dict[str, list[str]] = {}
    for edit in foreseen:
        if edit.absent_holder:
            paths_by_holder.setdefault(edit.absent_holder, []).append(edit.change.git_path)
    for holder, paths in paths_by_holder.items():
        advice = "Tell the user. Repeat the call to go on from the version that you have."
        explanation = Explanation(alert_texts.describe_absent(holder, paths), (advice,))
        yield Objection([f"absent {holder} {path}" for path in paths], explanation)
