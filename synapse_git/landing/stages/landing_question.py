"""Build the question that asks the user to approve an agent's landing, and the ids that the approval covers.

An id is a short text for one thing that the question shows, such as "land up to COMMIT". The approval stores these ids,
so that the landing can later check that it does no more than the user saw.
"""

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
    """Return the text of the question. ``tips`` is the sentence from `about_tips`."""
    return f"{command} would land a branch, and {reason}. {tips}".rstrip()


def about_tips(here: Checkout, tips: Mapping[str, str]) -> str:
    """Return a sentence that names the last commit of each branch. Raises: CheckoutError.

    ``tips`` maps each branch's name to its commit.
    """
    named = []
    for name, commit in [*tips.items()][:_MAX_NAMED_BRANCHES]:
        subject = commit_lists.describe(here.common_dir, commit, limit=1)[0].subject
        named.append(f'{texts.safe(name)} is at {commit[:7]} "{texts.safe(subject, most=_MAX_SUBJECT_CHARACTERS)}"')
    return f"{texts.few(named, _MAX_NAMED_BRANCHES, len(tips))}." if named else ""


def ids(way: str, tips: Iterable[str] = (), inherited: Sequence[UnmergedCommit] = ()) -> tuple[str, ...]:
    """Return the ids for what the question shows.

    They name the ``way`` of landing, such as "pull request", and the last commit of each branch. They also name the
    other branches whose commits (``inherited``) would land too.
    """
    sources = inherited_commits.by_source(inherited)
    return (f"land by {way}", *(_TIP + commit for commit in tips), *(f"land commits of {name}" for name in sources))


def approved_tips(shown_ids: Collection[str]) -> list[str]:
    """Return the commits up to which the user has approved a landing, given the approval's ids."""
    return [shown.removeprefix(_TIP) for shown in shown_ids if shown.startswith(_TIP)]
