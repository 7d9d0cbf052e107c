"""Choose whose uncommitted changes ``alone`` tests, and explain any surprises in what it tests.

``alone`` runs a command in a private copy of the checkout, which has HEAD plus only the chosen writers' changes. A
"writer" is an agent or the user, and "work" means uncommitted changes. The copy is made of layers: the checkout first,
and then its submodules.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from synapse_git.base import repo_paths, texts
from synapse_git.changes.commit import adjustments, doubtful_changes, order
from synapse_git.changes.commit import planning as commit_plan
from synapse_git.changes.turns import whereabouts
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, names_of, written_by
from synapse_git.cli.common import output, work_access, writer_notes
from synapse_git.cli.common.context import Context
from synapse_git.cli.common.own_writer import apply_viewpoint, own_writers
from synapse_git.history.lines.writers import YOU
from synapse_git.isolation.alone.private_copy import Layer


class Tested(NamedTuple):
    """The writers whose changes go into the private copy.

    Attributes:
        names: the writers for whom the command runs.
        earlier: the agents whose changes are included because those of ``names`` depend on them.
        is_complete: true if all these changes are known to depend on no others, except perhaps in submodules.
    """

    names: Sequence[str]
    earlier: Sequence[str] = ()
    is_complete: bool = False

    @property
    def writers(self) -> list[str]:
        return [*self.names, *self.earlier]


def choose(context: Context, work: CheckoutChanges, writers: Sequence[str], *, clean: bool) -> Tested:
    """Choose the writers to test, and make ``work`` attribute to them everything that their commits would include.

    If no ``writers`` are named, an agent tests the tree that its own commit would produce. That tree includes the
    changes of other agents that it has built on. Raises: CheckoutError.
    """
    for writer in writers:
        work_access.check_known(context, work, writer)
    names = [] if clean else ([*dict.fromkeys(writers)] or own_writers(context, work))
    # Count the lines that have passed to another agent as that agent's. If an agent runs the command, also count the
    # user's edits of these writers' lines as theirs.
    apply_viewpoint(context, work, names)
    work.leave_corrections(written_by(*names))
    work_access.take_corrections(context, work, names)
    tested = Tested(names)
    if not (writers or clean or YOU in names):
        # Find the other agents whose changes a commit would have to include. None means that no set of agents is
        # enough.
        needed = order.Trials(work, commit_plan.CommitSpec(names)).needed()
        if needed is not None:
            tested = Tested(names, needed, is_complete=True)
            work_access.take_corrections(context, work, tested.writers)
    if any(owner.is_doubtful for file in work.files() for owner in file.owners):
        # Some changes have an uncertain author. This call selects those of them that `commit` would include.
        doubtful_changes.plan(work, commit_plan.CommitSpec(tested.writers))
    return tested


def notes(context: Context, work: CheckoutChanges, layers: Sequence[Layer], tested: Tested) -> Iterator[str]:
    """Yield a note for each way in which the copy may differ from what the caller expects. Raises: CheckoutError."""
    names = tested.writers
    chosen = written_by(*names)
    if tested.earlier:
        whose = work_access.join_names(context, tested.earlier)
        yield f"the copy also has the uncommitted work of {whose}, since yours cannot be committed without it"
    if names and not any(layer.parts for layer in layers):
        yield f"there are no uncommitted changes by {' and '.join(map(texts.safe, names))}, so this runs on HEAD"
        if touch_ups := writer_notes.touch_ups(context, work.files(), names):
            yield touch_ups
        elsewhere = whereabouts.with_lines(work.store, work.tree.common_dir, chosen) if YOU not in names else []
        if elsewhere := [root for root in elsewhere if root != work.tree.root]:
            yield f"there are some in another worktree. To use those, add: -C {work_access.typed_path(elsewhere[0])}"
    for name, paths in work.uncertain(names).items():
        yield f"the copy lacks changes in {output.listed(paths)} that {work_access.label(context, name)} made"
    for layer in layers:
        if corrected := sorted(layer.content.prefix + path for path in layer.work.corrected_paths):
            yield f"the copy includes the user's corrections of your lines in {output.listed(corrected)}"
        yield from adjustments.notes(layer.parts, chosen, "the copy")
        for part in layer.parts:
            # A file whose changes cannot be separated by line goes into the copy as a whole.
            if (others := part.file.others(chosen)) and part.file.divisible_lines is None:
                path = repo_paths.show(layer.content.prefix + part.file.path)
                whose = work_access.join_names(context, names_of(others))
                yield f"{path} cannot be divided, so the copy also has the changes by {whose}"


def missing_work(context: Context, layers: Sequence[Layer], tested: Tested) -> Iterator[str]:
    """Yield a note wherever the changes in the copy depend on changes that it lacks. Raises: CheckoutError."""
    names, dependencies = tested.writers, []
    unchecked = layers[1:] if tested.is_complete else layers
    for layer in unchecked:
        for dependency in commit_plan.missing(layer.work, names):
            dependencies.append(dependency._replace(path=layer.content.prefix + dependency.path))
    for needed in writer_notes.dependencies(dependencies):
        whose = work_access.join_names(context, needed.writers)
        of_options = " ".join(f"--of {texts.shell(name)}" for name in (*names, *needed.writers))
        yield (
            f"these changes build on those of {whose}, which the copy does not have. {needed.where}. "
            f"To test both: synapse-git alone {of_options} -- COMMAND"
        )
