"""Tell of a turn's other repositories, each with the command that does the same there."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from synapse_git.base import repo_paths
from synapse_git.changes.turns import other_repositories
from synapse_git.changes.turns import review as turn_review
from synapse_git.changes.turns.other_repositories import TurnElsewhere
from synapse_git.cli.common import output, work_access
from synapse_git.cli.common.command_lines import CommandLine
from synapse_git.history.storage.store import Store


class OtherRepositories(NamedTuple):
    """``words``: the command, up to the option that takes the turn's number."""

    places: Sequence[TurnElsewhere] = ()
    words: Sequence[str] = ()

    @classmethod
    def of(
        cls, store: Store, agent: str, number: int | None, words: Sequence[str], *, and_later: bool = False
    ) -> OtherRepositories:
        """``number``: None for the last turn. ``words``: the command, without the choice of a turn."""
        turn = turn_review.find(store, agent, number)
        places = other_repositories.find(store, agent, turn, and_later=and_later)
        return cls(places, [*words, "--since" if and_later else "--turn"])

    def mention(self) -> None:
        for line in self.lines():
            output.message(line)

    def lines(self) -> list[str]:
        commands = map(self._command, self.places)
        return [f"It also changed files in another repository. For all of those: {command}" for command in commands]

    def document(self) -> dict[str, object]:
        """What to add to the JSON: nothing for a turn in one repository."""
        rows = []
        for place in self.places:
            root = repo_paths.to_wire(place.root)
            rows.append({"worktree": root, "turn": place.number, "command": self._command(place)})
        return {"other_repositories": rows} if rows else {}

    def _command(self, place: TurnElsewhere) -> str:
        command = CommandLine([*self.words, str(place.number)])
        return f"{command} -C {work_access.typed_path(place.root)}"
