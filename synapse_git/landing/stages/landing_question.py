"""What the person is asked about an agent's landing, and which commits their approval covers."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence

from synapse_git.base import texts
from synapse_git.merging import inherited_commits
from synapse_git.merging.inherited_commits import UnmergedCommit
from synapse_git.repo import commit_lists
from synapse_git.repo.checkout import Checkout

_TIP = "land up to "
_MAX_NAMED_BRANCHES = 10
_MAX_SUBJECT_CHARACTERS = 60


def text(command: str, reason: str, tips: str = "") -> str:
    """The question. ``tips``: from `about_tips`."""
    return f"{command} would land a branch, and {reason}. {tips}".rstrip()


def about_tips(here: Checkout, tips: Mapping[str, str]) -> str:
    """Name the last commit of each branch. ``tips``: by the branch's name. Raises: CheckoutError."""
    named = []
    for name, commit in [*tips.items()][:_MAX_NAMED_BRANCHES]:
        subject = commit_lists.describe(here.common_dir, commit, limit=1)[0].subject
        named.append(f'{texts.safe(name)} is at {commit[:7]} "{texts.safe(subject, most=_MAX_SUBJECT_CHARACTERS)}"')
    return f"{texts.few(named, _MAX_NAMED_BRANCHES, len(tips))}." if named else ""


def ids(way: str, tips: Iterable[str] = (), inherited: Sequence[UnmergedCommit] = ()) -> tuple[str, ...]:
    """List what the question shows: how the branches land, their last commits, and whose commits they bring along."""
    sources = inherited_commits.by_source(inherited)
    return (f"land by {way}", *(_TIP + commit for commit in tips), *(f"land commits of {name}" for name in sources))


def approved_tips(shown_ids: Collection[str]) -> list[str]:
    """The commits up to which a landing was approved."""
    return [shown.removeprefix(_TIP) for shown in shown_ids if shown.startswith(_TIP)]
