"""Warn about lines that a commit has left out, although they lie between lines of the committing agent.

Such "enclosed" lines may really be the agent's, if the edit history has attributed them to the wrong writer.
"""

from collections.abc import Sequence

from synapse_git.base import repo_paths, texts
from synapse_git.changes.commit.enclosed_lines import EnclosedLines
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, names_of
from synapse_git.cli.common import output, work_access
from synapse_git.cli.common.context import Context
from synapse_git.history.lines.writers import Writer

_SHOWN = 5


def mention(context: Context, work: CheckoutChanges, agent: str, enclosed: Sequence[EnclosedLines]) -> None:
    """Quote each line whose writer is in doubt, with the commands that add it to the commit of ``agent``."""
    enclosed = [group for group in enclosed if any(map(_may_be_misjudged, group.writers))]
    for group in enclosed[:_SHOWN]:
        names = names_of(group.writers)
        place = f"{repo_paths.show(group.path)}:{group.number}"
        if group.size > 1:
            place += f" and {group.size - 1} more"
        quote = texts.safe(group.text.decode(errors="replace").strip())
        adopt = work_access.for_files(context, work, ["adopt", names[0], "--to", agent], [group.path])
        amend = work_access.for_files(context, work, ["commit", "--amend", "--no-edit", "--of", agent], [group.path])
        output.message(f"Left out between lines by {texts.safe(agent)}: {place}: {quote}")
        output.message(
            f"It counts as written by {work_access.join_names(context, names)}. "
            f"If all of that writer's changes in the file are by {texts.safe(agent)}: {adopt} && {amend}"
        )
    if len(enclosed) > _SHOWN:
        output.message(f"The same applies to {len(enclosed) - _SHOWN} more places.")


def _may_be_misjudged(writer: Writer) -> bool:
    """Return true if there is no proof that this writer made the change."""
    # A writer without agents is the user. A change is attributed to the user whenever no tool call explains it.
    return not writer.agents or writer.is_guess or writer.is_uncertain


def document(enclosed: Sequence[EnclosedLines]) -> list[dict[str, object]]:
    """Describe the enclosed lines for the JSON output."""
    return [
        {"path": repo_paths.to_wire(group.path), "line": group.number, "writers": names_of(group.writers)}
        for group in enclosed
    ]
