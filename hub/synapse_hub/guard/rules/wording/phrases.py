"""Short phrases that name files, commits and their owners in refusals and questions.

The user and the agent may both read the same question. So these phrases say "the user", and never "you". In names,
"person" means the user. Owners are ordered by how strongly their work is protected, so `max` gives the best protected.
This module does no I/O.
"""

import re
from collections.abc import Iterable, Mapping, Sequence

from synapse_git.agents.rights import Relation
from synapse_git.base import path_lists, repo_paths, texts
from synapse_hub.guard.rules.model.facts import Loss, NamedCommit
from synapse_hub.guard.rules.model.owners import Owner
from synapse_hub.guard.rules.verdicts.objections import Harm
from synapse_hub.shell.model.effects import Discards, Removes, Writes

Holders = Mapping[str, Sequence[Owner]]
"""For each file, the owners whose work in it the call would affect."""

_MAX_NAMED_FILES = 5
_MAX_NAMED_COMMITS = 3
_MAX_TITLE_CHARACTERS = 60
# Matches the credentials in a remote's URL, such as `TOKEN@` in `https://TOKEN@example.com/repo.git`.
_CREDENTIALS = re.compile(r"(?:(?<=^https://)|(?<=^http://))[^/]*@")
CUT_OFF = "A running process still writes there. Git replaces the file, so its further output would be lost."

NO_COPY = "No copy is kept of a file that is too large or excluded, so it could not be brought back."


def by_file(harms: Iterable[Harm]) -> Holders:
    """Group the owners in ``harms`` by the path of the harmed file."""
    holders: dict[str, list[Owner]] = {}
    for harm in harms:
        holders.setdefault(harm.item, []).append(harm.holder)
    return holders


def are_persons(holders: Holders) -> bool:
    """Return true if the best protected work in each file is the user's own, and not that of an ended session."""
    best_protected = [max(owners) for owners in holders.values()]
    return all(owner.relation is Relation.USER_OR_ENDED and not owner.ended for owner in best_protected)


def with_owners(holders: Holders) -> str:
    """List the paths with their owners, such as ``a.py (ana)``.

    Name all other agents with open sessions that have work in the file. If there are none, describe its best protected
    owner.
    """
    named = []
    for path, owners in holders.items():
        agents = names(owner for owner in owners if owner.is_live)
        named.append(f"{repo_paths.show(path)} ({agents or origin(max(owners))})")
    return texts.few(named, _MAX_NAMED_FILES)


def persons_edits(edited: Sequence[str]) -> str:
    return f"the user's uncommitted edits in {paths(edited)}"


def paths(given: Sequence[str], most: int = _MAX_NAMED_FILES) -> str:
    return path_lists.few(given, most)


def commits(named: Sequence[NamedCommit]) -> str:
    """List commits in the form ``"Add a review fix" (Ana)``.

    An agent's commit shows the agent's name instead of the author that Git has recorded.
    """
    described = []
    for commit in named:
        maker = commit.owner.name or commit.owner.giver or commit.author
        if commit.owner.relation is Relation.LEFT_OVER:
            maker = "an earlier session"
        described.append(f"{title(commit.subject)} ({texts.safe(maker, most=_MAX_TITLE_CHARACTERS)})")
    return _each_once(named, described)


def subjects(named: Sequence[NamedCommit]) -> str:
    """List the subjects of commits, such as ``"Add a tax", "Add a fee"``."""
    return _each_once(named, [title(commit.subject) for commit in named])


def _each_once(named: Sequence[NamedCommit], described: Sequence[str]) -> str:
    """Join the descriptions of the commits. Commits that the message has already listed are only counted."""
    new = [text for commit, text in zip(named, described, strict=True) if not commit.is_repeat]
    parts = [texts.few(new, _MAX_NAMED_COMMITS)] if new else []
    if repeats := len(named) - len(new):
        parts.append(f"{repeats} named above")
    return ", and ".join(parts)


def title(text: str) -> str:
    return f'"{texts.safe(text, most=_MAX_TITLE_CHARACTERS)}"'


def names(owners: Iterable[Owner]) -> str:
    return " and ".join(sorted({texts.safe(owner.name) for owner in owners if owner.name}))


def with_verb(owners: Iterable[Owner], singular: str, plural: str) -> str:
    """Return the owners' names and the verb form that agrees with them, such as ``ana and ben are``."""
    named = {owner.name: owner for owner in owners}
    return f"{names(named.values())} {singular if len(named) == 1 else plural}"


def remote(name: str) -> str:
    """Return a remote's name, or its URL without credentials."""
    return _CREDENTIALS.sub("", name)


def verb(loss: Loss) -> str:
    """Return the verb for what the call would do to the work, such as ``overwrite``."""
    if loss.deletes:
        return "delete"
    match loss.effect:
        case Discards(source="stash"):
            return "put aside"
        case Removes(moved_to=target) if target:
            return "move away"
        case Writes():
            return "overwrite"
        case _:
            return "discard"


def origin(owner: Owner) -> str:
    """Say where the lines of this owner come from."""
    match owner.relation:
        case Relation.USER_OR_ENDED if owner.ended:
            return f"left by {texts.safe(owner.ended)}, which has ended"
        case Relation.USER_OR_ENDED:
            return "the user's edit"
        case Relation.PASSED if owner.giver:
            return f"passed on by {texts.safe(owner.giver)}"
        case Relation.PASSED:
            return "left by an earlier session"
        case Relation.LEFT_OVER:
            return f"left by an earlier session, {texts.safe(owner.name)}"
        case Relation.SIBLING:
            return f"the work of an earlier subagent, {texts.safe(owner.name)}"
        case Relation.DOUBTFUL if owner.guess:
            return texts.safe(owner.guess)
        case _:
            return texts.safe(owner.name) or "perhaps the user's edit"
