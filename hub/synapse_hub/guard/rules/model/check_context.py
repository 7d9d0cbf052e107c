"""What the look-ups for one call of an agent share: who acts, and what has been read of each checkout."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import replace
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
from synapse_hub.guard.claims.checks import ClaimChecks
from synapse_hub.guard.claims.presence import Presence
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


class CheckContext:
    """``home``: the checkout around ``directory``, where the call begins. ``began``: no older sync point will do.

    ``steps``: the whole command line.
    ``earlier``: the steps of the command line that are looked up already, without those that Git will refuse;
    ``git_refuses``: there is such a step. ``current``: the step that is being looked up. ``touched``: by root, the
    checkouts and the paths that the call changes, as claims spell them. ``doubted``: the names of the steps for which
    `has_succeeded` has said no. ``spent_copies``: the absolute paths of the files that may go because they have a copy.
    They are no copy for a later step. Methods may raise `CheckoutError`.
    """

    def __init__(
        self,
        author: Author,
        home: Checkout | None,
        checkouts: CheckoutLookup,
        directory: str,
        began: float,
        *,
        hub: Hub,
        sessions: Sessions,
        work: WorkOwners,
        authorship: Authorship,
        presence: Presence,
        claims: ClaimChecks,
    ) -> None:
        self.hub = hub
        self.sessions = sessions
        self.work = work
        self.presence = presence
        self.claims = claims
        self.checkouts = checkouts
        self.author = author
        self.agent = author.name
        self.view = sessions.viewpoint(author.name)
        # The agents whose work goes into this commit too, since they have asked for that.
        self.partners: Sequence[str] = ()
        self.home = home
        self.steps: list[Step] = []
        self.earlier: list[Step] = []
        self.current = Step("", "", ())
        self.git_refuses = False
        self.doubted: dict[str, None] = {}
        self.spent_copies: set[str] = set()
        self.touched: dict[str, tuple[Checkout, dict[str, None]]] = {}
        self.authorship = authorship
        self._directory = directory
        self._began = began
        self._unfinished: dict[str, dict[str, FileState]] = {}
        self._checkouts: dict[str, Checkout | None] = {}
        self._present_refs = cache(PresentRefs)

    def checkout(self, directory: str) -> Checkout | None:
        """The guarded checkout around ``directory``."""
        if directory not in self._checkouts:
            self._checkouts[directory] = self.checkouts.around(directory)
        return self._checkouts[directory]

    def place(self, here: Checkout) -> Place:
        return Place(here.root, self._directory == here.root, self.agent)

    def touch(self, here: Checkout, paths: Sequence[str], *, spelled: bool = False) -> None:
        """The call changes ``paths``, so claims on them stand against it."""
        known = self.touched.setdefault(here.root, (here, {}))[1]
        known.update(dict.fromkeys(paths if spelled else changed_paths.in_tree(paths, here)))

    def earlier_effects(self, here: Checkout) -> list[tuple[Step, Effect]]:
        """What the command line has done in ``here`` by now."""
        steps = [step for step in self.earlier if step.directory and step.is_git]
        steps = [step for step in steps if (there := self.checkout(step.directory)) and there.root == here.root]
        return [(step, effect) for step in steps for effect in step.effects]

    def later_steps(self) -> list[Step]:
        for index, step in enumerate(self.steps):
            if step is self.current:
                return self.steps[index + 1 :]
        return []

    def has_succeeded(self, step: Step) -> bool:
        """Can the current step rely on the earlier ``step``? Only ``&&`` keeps it from running after a failure."""
        if self.current.order.requires(step.order):
            return True
        self.doubted[step.name] = None
        return False

    def refs(self, here: Checkout) -> LineRefs:
        """The refs as the current step will find them. It relies on an earlier step only behind ``&&``."""
        return self._refs_after(here, self.earlier, self.has_succeeded)

    def expected_refs(self, here: Checkout, *further: Step) -> LineRefs:
        """The refs if all earlier steps succeed, and the ``further`` ones too."""
        return self._refs_after(here, [*self.earlier, *further], lambda _: True)

    def _refs_after(self, here: Checkout, steps: Iterable[Step], has_succeeded: Callable[[Step], bool]) -> LineRefs:
        """Each worktree has its own HEAD, and all share the branches."""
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
        """The checkout's recorder, synced for this call."""
        return self.work.synced(here, self._began).recorder

    def unfinished(self, here: Checkout) -> dict[str, FileState]:
        """The files that differ from HEAD on the disk, without ignored ones."""
        if here.root not in self._unfinished:
            recorder = self.recorder(here)
            self._unfinished[here.root] = recorder.store.files(recorder.id, FileSet.NOT_IGNORED)
        return self._unfinished[here.root]

    def ignored(self, here: Checkout) -> dict[str, FileState]:
        recorder = self.recorder(here)
        return recorder.store.files(recorder.id, FileSet.IGNORED)

    def owners(self, writers: Iterable[Writer], here: Checkout | None = None) -> frozenset[Owner]:
        """``here``: the checkout of their lines. What is left over where the agent does not work is the person's."""
        # The person sorts first, and so is the one who stays among equal owners.
        found = frozenset(owners.of_writer(writer, self.view) for writer in sorted(writers))
        left_over = {owner for owner in found if owner.relation is Relation.LEFT_OVER}
        if left_over and here and not self.sessions.may_work(self.agent, here.outer.root):
            return found - left_over | {PERSON}
        return found

    def holder(self, name: str) -> Owner:
        """The owner for another agent that has a session, a claim or a process."""
        return owners.of_live(name, self.view)

    def files_of(self, here: Checkout, *relations: Relation) -> list[str]:
        """The unfinished files in which an owner with one of these relations has changes."""
        paths = []
        for path, state in self.unfinished(here).items():
            if any(owner.relation in relations for owner in self.owners(state.ownership.owners, here)):
                paths.append(path)
        return paths

    def maker(self, here: Checkout, kind: Kind, key: str) -> Owner:
        """Who has a commit, a stash entry or an operation: its maker, or the successor of that.

        A commit is left over if its session has ended, and made it before this agent's session began. So is a rebase
        or a stash entry that such a session has left in this checkout.
        """
        made = self.authorship.author(here, kind, key)
        holder = made.successor or made.agent
        if holder and agent_names.related(holder, self.agent):
            return OWN if agent_names.related(made.agent, self.agent) else Owner(Relation.PASSED, giver=made.agent)
        if holder and self.sessions.is_live(holder):
            return self.holder(holder)
        persons = replace(PERSON, ended=session_of(made.agent))
        session = self.sessions.get(session_of(self.agent))
        if not (made.by_session and session and made.at < session.began):
            return persons
        if kind == "stash":
            recorder = self.work.checkout(here).recorder
            if key not in recorder.store.stashes_with_work().get(recorder.id, ()):
                return persons
        is_left_over = kind == "commit" or not made.agent or self.sessions.is_left_over([made.agent], self.agent)
        return replace(persons, relation=Relation.LEFT_OVER) if is_left_over else persons

    def maker_or_parent(self, here: Checkout, commit: str) -> Owner:
        """As `maker`, but a commit of a subagent's parent has the parent's name, and so does not equal `OWN`.

        The subagent keeps all its rights to that commit. The name only lets `likely_accidents` refuse a drop once.
        """
        maker, made = self.maker(here, "commit", commit), self.authorship.author(here, "commit", commit)
        is_by_parent = agent_names.acts_for(made.agent, self.agent) and not agent_names.acts_for(made.agent, made.name)
        return Owner(Relation.OWN, made.agent) if maker == OWN and is_by_parent else maker

    def hurt_by_dropping(self, here: Checkout, commit: str) -> Owner:
        """Its `maker_or_parent`, or the person if the agent has committed the person's work."""
        maker = self.maker_or_parent(here, commit)
        if maker.relation is Relation.OWN and self.authorship.author(here, "commit", commit).has_persons_work:
            return PERSON
        return maker

    def at_work(self, here: Checkout, committed: Collection[str] = ()) -> AtWork:
        """Who else works in ``here``. A person's new files, and edits older than a day, may just lie about."""
        agents: set[str] = set()
        edited = []
        for path, state in self.unfinished(here).items():
            others = [owner for owner in self.owners(state.ownership.owners, here) if owner.is_live or owner == PERSON]
            if others and path not in committed and changed_lately(f"{here.root}/{path}", missing=True):
                agents.update(owner.name for owner in others if owner.is_live)
                if PERSON in others and state.base and state.copy.mode != GITLINK:
                    edited.append(path)
        claims = self._claims_of_others(here)
        agents.update(claim.owner for claim in claims)
        hidden = hidden_files(here, edited)
        return AtWork(
            tuple(map(self.holder, sorted(agents))),
            tuple(path for path in edited if path not in hidden),
            has_typed_claim=not all(self.claims.lines.is_by_an_edit_here(claim, here) for claim in claims),
            being_edited=tuple(self.files_of(here, Relation.WORKING)) if agents else (),
        )

    def sessions_in(self, here: Checkout) -> list[str]:
        """The other agents that have a session open in ``here``."""
        return [one for one in self.sessions.in_checkout(here.root) if not agent_names.related(one, self.agent)]

    def _claims_of_others(self, here: Checkout) -> list[Claim]:
        """The claims in ``here`` of other agents that have not ended."""
        claims = self.claims.machine.in_worktree(here.tree())
        claims = [claim for claim in claims if not self.claims.persons.is_persons(claim)]
        claims = [claim for claim in claims if not self.sessions.is_held_for(self.agent, claim)]
        present = KnownActors(self.sessions.env).not_ended({claim.owner for claim in claims})
        return [claim for claim in claims if claim.owner in present]


# Begins the look-ups for an author in a checkout, outside any tool call.
NewContext = Callable[[Author, Checkout], CheckContext]


def hidden_files(here: Checkout, paths: Collection[str]) -> dict[str, str]:
    """Those of ``paths`` that are marked ``S`` for skip-worktree, or ``h`` for assume-unchanged."""
    listed = listed_paths(here.root, "ls-files", "-v", "-z", "--", *uncommitted.specs(paths)) if paths else []
    return {line[2:]: "S" if line[0] in "Ss" else "h" for line in listed if line[0] == "S" or line[0].islower()}


def listed_paths(directory: str, *arguments: str) -> list[str]:
    """What Git lists with ``-z``. Raises: CheckoutError."""
    return git.output(directory, *arguments).split("\0")[:-1]
