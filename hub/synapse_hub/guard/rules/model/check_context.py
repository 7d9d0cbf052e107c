"""The state that is shared while the guard checks one tool call of an agent.

The guard splits a command line into steps, and looks up whose work each step would touch. `CheckContext` tells those
look-ups which agent is acting and what the earlier steps have done. It also caches what has been read from each
checkout.

Work is "left over" if its session had ended before the acting agent's session began. In names, "person" means the user.
"""

from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import KW_ONLY, dataclass, replace
from functools import cache

from synapse_git.agents import agent_names
from synapse_git.agents.agent_names import session_of
from synapse_git.agents.known_actors import KnownActors
from synapse_git.agents.rights import Relation
from synapse_git.history.lines.writers import Writer
from synapse_git.history.recording.recorder import Recorder
from synapse_git.history.storage.makers import Kind
from synapse_git.history.storage.records import FileState
from synapse_git.history.storage.store import FileSet
from synapse_git.repo import git, uncommitted
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.git_objects import GITLINK
from synapse_hub.checkouts import changed_paths
from synapse_hub.core.claim import Claim
from synapse_hub.guard.claims.checking.checks import ClaimChecks
from synapse_hub.guard.claims.checking.presence import Presence
from synapse_hub.guard.line_authors.authorship import Authorship
from synapse_hub.guard.line_authors.checkouts import CheckoutLookup
from synapse_hub.guard.line_authors.work_owners import WorkOwners, changed_lately
from synapse_hub.guard.rules.model import owners
from synapse_hub.guard.rules.model.facts import AtWork, Place
from synapse_hub.guard.rules.model.line_refs import ChangedRef, LineRefs
from synapse_hub.guard.rules.model.owners import OWN, PERSON, Owner
from synapse_hub.guard.rules.model.present_refs import PresentRefs
from synapse_hub.guard.rules.model.ref_steps import RefSteps, moves_refs
from synapse_hub.guard.sessions.authors import Author
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.shell.model.effects import Effect, Step
from synapse_hub.writer import Hub


@dataclass(eq=False)
class CheckContext:
    """The acting agent, its command line, and cached reads for one tool call. Methods may raise `CheckoutError`.

    Attributes:
        home: the checkout that contains ``_directory``.
        _directory: where the call begins.
        _began: the edit history must be up to date as of this Unix time, or it is synced again.
        steps: all steps of the command line.
        earlier: the steps that have already been looked up, except those that Git will refuse.
        current: the step that is being looked up.
        git_refuses: Git will refuse one of the steps that have been looked up.
        doubted: the names of the steps for which `has_succeeded` has returned false.
        spent_copies: the absolute paths of files that may be removed because a copy exists elsewhere. A later step
            cannot count these files as copies in turn.
        touched: for each checkout's root, the checkout and the paths that the call changes, spelled as in claims.
    """

    author: Author
    home: Checkout | None
    checkouts: CheckoutLookup
    _directory: str
    _began: float
    _: KW_ONLY
    hub: Hub
    sessions: Sessions
    work: WorkOwners
    authorship: Authorship
    presence: Presence
    claims: ClaimChecks

    def __post_init__(self) -> None:
        self.agent = self.author.name
        self.view = self.sessions.viewpoint(self.agent)
        # Other agents that have asked for their work to be included in this commit.
        self.partners: Sequence[str] = ()
        self.steps: list[Step] = []
        self.earlier: list[Step] = []
        self.current = Step("", "", ())
        self.git_refuses = False
        self.doubted: dict[str, None] = {}
        self.spent_copies: set[str] = set()
        self.touched: dict[str, tuple[Checkout, dict[str, None]]] = {}
        self._unfinished: dict[str, dict[str, FileState]] = {}
        self._checkouts: dict[str, Checkout | None] = {}
        self._present_refs = cache(PresentRefs)

    def checkout(self, directory: str) -> Checkout | None:
        """Return the guarded checkout that contains ``directory``, or None."""
        if directory not in self._checkouts:
            self._checkouts[directory] = self.checkouts.around(directory)
        return self._checkouts[directory]

    def place(self, here: Checkout) -> Place:
        return Place(here.root, self._directory == here.root, self.agent)

    def touch(self, here: Checkout, paths: Sequence[str], *, spelled: bool = False) -> None:
        """Record that the call changes ``paths``, so that it is checked against the claims on them.

        Claims spell a path relative to the outermost superproject, and fold its case where Git ignores case.
        Pass ``spelled`` if ``paths`` are already in that form.
        """
        touched_paths = self.touched.setdefault(here.root, (here, {}))[1]
        touched_paths.update(dict.fromkeys(paths if spelled else changed_paths.in_tree(paths, here)))

    def restore(self, here: Checkout, paths: Sequence[str]) -> None:
        """Record that the call restores, stashes or unstashes ``paths``.

        That cannot harm the work under a claim from another checkout, so only the paths that others have claimed in
        this checkout are checked.
        """
        claimed = self.claims.lines.claimed_here(self.agent, here, changed_paths.in_tree(paths, here))
        self.touch(here, claimed, spelled=True)

    def earlier_effects(self, here: Checkout) -> list[tuple[Step, Effect]]:
        """Return the effects of the earlier Git steps that run in ``here``, each with its step."""
        steps = [step for step in self.earlier if step.directory and step.is_git]
        steps = [step for step in steps if (there := self.checkout(step.directory)) and there.root == here.root]
        return [(step, effect) for step in steps for effect in step.effects]

    def later_steps(self) -> list[Step]:
        for index, step in enumerate(self.steps):
            if step is self.current:
                return self.steps[index + 1 :]
        return []

    def has_succeeded(self, step: Step) -> bool:
        """Return true if the current step only runs after the earlier ``step`` has succeeded.

        Only ``&&`` guarantees that. Otherwise the step's name is added to ``doubted``, so that a refusal can suggest
        ``&&``.
        """
        if self.current.order.requires(step.order):
            return True
        self.doubted[step.name] = None
        return False

    def refs(self, here: Checkout) -> LineRefs:
        """Predict the refs that the current step will find. Assume success only for steps joined to it by ``&&``."""
        return self._refs_after(here, self.earlier, self.has_succeeded)

    def expected_refs(self, here: Checkout, *further: Step) -> LineRefs:
        """Predict the refs, assuming that all earlier steps and the ``further`` steps succeed."""
        return self._refs_after(here, [*self.earlier, *further], lambda _: True)

    def _refs_after(self, here: Checkout, steps: Iterable[Step], has_succeeded: Callable[[Step], bool]) -> LineRefs:
        """Simulate ``steps``, and return the refs as ``here`` will then see them."""
        # Each worktree has its own HEAD, but all worktrees share the branches, and therefore this dictionary.
        changed: dict[str, ChangedRef] = {}

        @cache
        def in_worktree(root: str, git_dir: str) -> RefSteps:
            return RefSteps(LineRefs(self._present_refs(root, git_dir), changed), has_succeeded)

        for step in steps:
            there = self.checkout(step.directory) if step.directory and moves_refs(step) else None
            if there and there.common_dir == here.common_dir:
                in_worktree(there.root, there.git_dir).apply(step)
        return in_worktree(here.root, here.git_dir).refs

    def recorder(self, here: Checkout) -> Recorder:
        """Return the recorder of the checkout's edit history, after bringing it up to date for this call."""
        return self.work.synced(here, self._began).recorder

    def unfinished(self, here: Checkout) -> dict[str, FileState]:
        """Return the files whose content on disk differs from HEAD, except ignored files."""
        if here.root not in self._unfinished:
            recorder = self.recorder(here)
            self._unfinished[here.root] = recorder.store.files(recorder.id, FileSet.NOT_IGNORED)
        return self._unfinished[here.root]

    def ignored(self, here: Checkout) -> dict[str, FileState]:
        recorder = self.recorder(here)
        return recorder.store.files(recorder.id, FileSet.IGNORED)

    def owners(self, writers: Iterable[Writer], here: Checkout | None = None) -> frozenset[Owner]:
        """Convert the writers of some lines to `Owner`s, which say how each writer relates to the acting agent.

        ``here`` is the checkout that has the lines. If the agent does not work in that checkout, left-over lines count
        as the user's.
        """
        # A set keeps the first of several equal owners. The user sorts first, so the user's `Owner` is the one kept.
        line_owners = frozenset(owners.of_writer(writer, self.view) for writer in sorted(writers))
        left_over = {owner for owner in line_owners if owner.relation is Relation.LEFT_OVER}
        if left_over and here and not self.sessions.may_work(self.agent, here.outer.root):
            return line_owners - left_over | {PERSON}
        return line_owners

    def holder(self, name: str) -> Owner:
        """Return the `Owner` for another agent that has a session, a claim or a process."""
        return owners.of_live(name, self.view)

    def files_of(self, here: Checkout, *relations: Relation) -> list[str]:
        """Return the paths with uncommitted changes by an owner that has one of these ``relations`` to the agent."""
        paths = []
        for path, state in self.unfinished(here).items():
            if any(owner.relation in relations for owner in self.owners(state.ownership.owners, here)):
                paths.append(path)
        return paths

    def maker(self, here: Checkout, kind: Kind, key: str) -> Owner:
        """Return the owner of a commit, a stash entry or an operation: its maker, or the maker's successor.

        A successor is an agent that has taken over another's work. A commit is left over if an ended session made it
        before this agent's session began. The same holds for a rebase or a stash entry that such a session has left in
        this checkout.
        """
        origin = self.authorship.author(here, kind, key)
        holder = origin.successor or origin.agent
        # Two agents are "related" if they are the same, or if one is a subagent of the other.
        if holder and agent_names.related(holder, self.agent):
            return OWN if agent_names.related(origin.agent, self.agent) else Owner(Relation.PASSED, giver=origin.agent)
        if holder and self.sessions.is_live(holder):
            return self.holder(holder)
        user_as_owner = replace(PERSON, ended=session_of(origin.agent))
        session = self.sessions.get(session_of(self.agent))
        if not (origin.by_session and session and origin.at < session.began):
            return user_as_owner
        if kind == "stash":
            recorder = self.work.checkout(here).recorder
            if key not in recorder.store.stashes_with_work().get(recorder.id, ()):
                return user_as_owner
        is_left_over = kind == "commit" or not origin.agent or self.sessions.is_left_over([origin.agent], self.agent)
        return replace(user_as_owner, relation=Relation.LEFT_OVER) if is_left_over else user_as_owner

    def maker_or_parent(self, here: Checkout, commit: str) -> Owner:
        """Return the commit's owner like `maker`, but distinguish a subagent's own commits from those of its parent.

        The owner of the parent's commit carries the parent's name, and so does not equal `OWN`. The subagent keeps all
        its rights to that commit. The name only lets `likely_accidents` refuse the first attempt to drop it.
        """
        maker, made = self.maker(here, "commit", commit), self.authorship.author(here, "commit", commit)
        # `acts_for(a, b)` is true if b is a subagent of a. So the owner is this agent's parent, and none of its
        # subagents made the commit.
        is_by_parent = agent_names.acts_for(made.agent, self.agent) and not agent_names.acts_for(made.agent, made.name)
        return Owner(Relation.OWN, made.agent) if maker == OWN and is_by_parent else maker

    def hurt_by_dropping(self, here: Checkout, commit: str) -> Owner:
        """Return who would lose work if ``commit`` were dropped.

        That is `maker_or_parent`, unless the agent has committed the user's work. Then it is the user.
        """
        maker = self.maker_or_parent(here, commit)
        if maker.relation is Relation.OWN and self.authorship.author(here, "commit", commit).has_persons_work:
            return PERSON
        return maker

    def at_work(self, here: Checkout, committed: Collection[str] = ()) -> AtWork:
        """Return who else is working in ``here``, judging by claims and by uncommitted changes outside ``committed``.

        The user's new files do not count, nor do edits older than a day, because they may just have been left lying
        around.
        """
        agents: set[str] = set()
        edited = []
        for path, state in self.unfinished(here).items():
            others = [owner for owner in self.owners(state.ownership.owners, here) if owner.is_live or owner == PERSON]
            if others and path not in committed and changed_lately(f"{here.root}/{path}", missing=True):
                agents.update(owner.name for owner in others if owner.is_live)
                # Count only files that are in HEAD, and no submodules.
                if PERSON in others and state.base and state.copy.mode != GITLINK:
                    edited.append(path)
        claims = self._claims_of_others(here)
        agents.update(claim.holder for claim in claims)
        hidden = hidden_files(here, edited)
        return AtWork(
            tuple(map(self.holder, sorted(agents))),
            tuple(path for path in edited if path not in hidden),
            has_typed_claim=not all(self.claims.lines.is_by_an_edit_here(claim, here) for claim in claims),
            being_edited=tuple(self.files_of(here, Relation.WORKING)) if agents else (),
        )

    def sessions_in(self, here: Checkout) -> list[str]:
        """Return the names of the other agents that have a session open in ``here``."""
        return [name for name in self.sessions.in_checkout(here.root) if not agent_names.related(name, self.agent)]

    def _claims_of_others(self, here: Checkout) -> list[Claim]:
        """Return the claims in ``here`` that belong to other agents which have not ended."""
        claims = self.claims.machine.in_worktree(here.tree())
        claims = [claim for claim in claims if not self.claims.persons.is_persons(claim)]
        claims = [claim for claim in claims if not self.sessions.is_held_for(self.agent, claim)]
        present = KnownActors(self.sessions.env).not_ended({claim.holder for claim in claims})
        return [claim for claim in claims if claim.holder in present]


# A factory that makes the context for an author in a checkout, for a check outside any tool call.
NewContext = Callable[[Author, Checkout], CheckContext]


def hidden_files(here: Checkout, paths: Collection[str]) -> dict[str, str]:
    """Find the files among ``paths`` whose changes Git is told to overlook.

    Map each to ``S`` if it is marked skip-worktree, or to ``h`` if it is marked assume-unchanged.
    """
    listed = listed_paths(here.root, "ls-files", "-v", "-z", "--", *uncommitted.specs(paths)) if paths else []
    return {line[2:]: "S" if line[0] in "Ss" else "h" for line in listed if line[0] == "S" or line[0].islower()}


def differing_files(
    here: Checkout, *arguments: str, among: Collection[str] = (), ok: Collection[int] = (0,)
) -> set[str]:
    """Return the files that ``git diff`` lists with these arguments. Raises: CheckoutError.

    ``among`` only saves Git some work. If it has too many paths for a command line, other files are listed too.
    ``ok`` lists the exit statuses that count as success.
    """
    options = ("--name-only", "-z", "--no-renames", "--no-relative")
    return set(listed_paths(here.root, "diff", *options, *arguments, "--", *uncommitted.specs(among), ok=ok))


def listed_paths(directory: str, *arguments: str, ok: Collection[int] = (0,)) -> list[str]:
    """Run a Git command that includes ``-z``, and return the entries that it lists. Raises: CheckoutError."""
    return git.output(directory, *arguments, ok=ok).split("\0")[:-1]
