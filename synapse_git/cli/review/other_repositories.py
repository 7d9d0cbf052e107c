"""Point the user to the other repositories that an agent changed in the same turn (its work on one prompt).

`diff` and `undo` act on one repository. For each other repository, they suggest the command that does the same there.
"""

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
    """The other repositories that a turn has changed, and the command to suggest for them.

    Attributes:
        places: each repository's checkout, with the number that the turn has there.
        words: the command without the turn's number, such as ``["diff", "ana", "--turn"]``.
    """

    places: Sequence[TurnElsewhere] = ()
    words: Sequence[str] = ()

    @classmethod
    def of(
        cls, store: Store, agent: str, number: int | None, words: Sequence[str], *, and_later: bool = False
    ) -> OtherRepositories:
        """Find the other repositories that the agent changed in the turn ``number``.

        Args:
            number: None stands for the last turn.
            words: the command to suggest, without the option that selects a turn.
            and_later: also include all later turns.
        """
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
        """Return the keys to add to the JSON output. There are none if the turn changed no other repository."""
        rows = []
        for place in self.places:
            root = repo_paths.to_wire(place.root)
            rows.append({"worktree": root, "turn": place.number, "command": self._command(place)})
        return {"other_repositories": rows} if rows else {}

    def _command(self, place: TurnElsewhere) -> str:
        command = CommandLine([*self.words, str(place.number)])
        return f"{command} -C {work_access.typed_path(place.root)}"
