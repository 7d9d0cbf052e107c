"""Warn an agent that its changes will conflict with another branch, or will break once the two are merged.

A `Conflict` is between the agent's worktree and one other "side": a worktree, a branch, or a "base" branch such as
main. It has items of one of two types. A `Clash` is a file that Git cannot merge. A `Break` merges cleanly and then
fails, such as a call of a function that the other side has removed.

Start at `ConflictNotices.tell`. Nothing is queued: each hook asks for the current conflicts, so a conflict that has
ended is never reported. Each reported item has a key that is stored for the agent (it is then "told"), which prevents
repeats.
"""

import os
from collections.abc import Collection, Iterable, Sequence

import msgspec

from synapse_git.agents import agent_names
from synapse_git.agents.agent_names import session_of
from synapse_git.base import package_managers, row_lists, texts
from synapse_git.base.bounded import put_newest, trim
from synapse_git.base.repo_paths import from_wire, show
from synapse_git.landing.model import state as landing_state
from synapse_git.merging import break_wording, lock_conflicts, wording
from synapse_git.protocol.conflict import Break, Clash, Conflict, Party
from synapse_git.repo import base_distance, mainlines, refs
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.claims.checking.line_claims import LineClaims
from synapse_hub.guard.dialects.agent_event import Moment
from synapse_hub.guard.line_authors.work_owners import WorkOwners
from synapse_hub.guard.notices import excerpts
from synapse_hub.guard.notices.conflict_quotes import ConflictQuotes
from synapse_hub.guard.notices.same_issue import SameIssue
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.history_services.conflict_watch import ConflictWatch

_KEY = "conflict "
_MAX_SIDES = 3
_MAX_FILES = 3
_MAX_BREAKS = 10
# This must be below the number of keys that are stored for an agent. Otherwise some keys would be forgotten, and their
# conflicts reported again after every tool call.
_MAX_KEYS = 2000
_MAX_AGENTS = 1000
_MAX_WORKTREES = 3
_MAX_ENTRIES = 50
_GO_ON = "Go on with your task, and resolve this when you update your branch."
_SAME_TASK = "But if that branch seems to do the same task as yours, tell the user before you edit more."
_NOT_COMMITTED = "An update brings those edits only after they are committed."


class ConflictNotices:
    """The source of conflict warnings for all agents.

    While a conflict lasts, its details are given once for each file and other branch. When the agent commits or pushes,
    it gets a one-line reminder. Methods may raise `CheckoutError`.
    """

    def __init__(self, sessions: Sessions, work: WorkOwners, watch: ConflictWatch, same_issue: SameIssue) -> None:
        self._sessions = sessions
        self._work = work
        self._notices = sessions.notices
        self._watch = watch
        self._same_issue = same_issue
        # By agent: the roots of the worktrees in which it last wrote.
        self._places: dict[str, dict[str, None]] = {}
        # The agents that have just committed or pushed, and have not been reminded of their conflicts yet.
        self._publishing: dict[str, None] = {}
        # By agent and worktree: the clashes that existed at the agent's previous hook, by key.
        self._previous: dict[tuple[str, str], dict[str, Clash]] = {}

    def note_writes(self, agent: str, checkouts: Iterable[Checkout]) -> None:
        """Remember the worktrees in which the agent has written, so that `tell` covers them too."""
        for here in checkouts:
            places = self._places.setdefault(agent, {})
            places[here.outer.root] = None
            trim(places, _MAX_WORKTREES)
            self._same_issue.note_write(agent, here.outer)
        trim(self._places, _MAX_AGENTS)

    def tell_again(self, agent: str) -> None:
        """Note that the agent is committing or pushing, so that `tell` reminds it of its conflicts."""
        self._publishing[agent] = None
        trim(self._publishing, _MAX_AGENTS)

    def tell(self, run: HookRun, lines: LineClaims) -> None:
        """Add the agent's new conflicts, any reminders, and the branches for its issue to the answer to this hook."""
        # A new session may reuse the name of an earlier one, so forget that session's worktrees.
        if run.event.moment is Moment.START:
            self._places.pop(run.agent, None)
        # For a submodule, `outer` is the outermost superproject. Otherwise it is the checkout itself.
        home = run.home.outer if run.home else None
        if home:
            found = self._watch.of(home.common_dir).findings_for(home, self._same_issue.wanted(run.agent))
            self._same_issue.tell(run, home, found.changes if found else None)
            if found is None:
                return
            self._tell_of(run.agent, home, found.conflicts, "", lines)
        for root in list(self._places.get(run.agent, ())):
            if (home and root == home.root) or not os.path.lexists(f"{root}/.git"):
                continue
            here = run.checkouts.around(root)
            if here and (found := self._watch.of(here.common_dir).findings_for(here, None)):
                self._tell_of(run.agent, here, found.conflicts, root, lines)
        self._publishing.pop(run.agent, None)

    def _tell_of(
        self, agent: str, here: Checkout, conflicts: Sequence[Conflict], directory: str, lines: LineClaims
    ) -> None:
        """Report the new ones among the ``conflicts`` of the worktree ``here``.

        ``directory`` is the root of ``here``, or '' if the agent is working in it.
        """
        prefix = f"{_KEY}{here.tree()} "
        told = set(self._notices.told_keys(agent, prefix))
        ended = self._just_ended(agent, prefix, conflicts, told)
        inherited = _taken_over_by_base(conflicts, ended, prefix)
        self._notices.remember(agent, inherited)
        told |= inherited
        # Keep the keys of conflicts that still exist and need no reminder. Forget all other keys, so that those
        # conflicts can be reported again.
        keys_to_keep = set[str]()
        for conflict in conflicts:
            for item in _items(conflict):
                # After a commit or push, remind the agent only of conflicts that its side has to resolve.
                if agent not in self._publishing or _leaves_it_to_them(conflict, item):
                    keys_to_keep.add(prefix + _key(conflict, item))
        self._notices.forget_key(agent, *(told - keys_to_keep))
        told_earlier, told = told, told & keys_to_keep
        if len(told) >= _MAX_KEYS:
            return
        new_conflicts, reminders, keys = [], [], list[str]()
        for conflict in conflicts:
            untold = [item for item in _items(conflict) if prefix + _key(conflict, item) not in told]
            if own_items := [item for item in untold if self._is_own(agent, here, item, conflict.theirs, lines)]:
                reported_before = [
                    item
                    for item in own_items
                    if isinstance(item, Clash) and prefix + _key(conflict, item) in told_earlier
                ]
                if reported_before:
                    reminders.append(_narrowed(conflict, reported_before))
                if new_items := [item for item in own_items if item not in reported_before]:
                    new_conflicts.append(_narrowed(conflict, new_items))
                keys += [prefix + _key(conflict, item) for item in own_items]
        if keys:
            known_sides = {key.removeprefix(prefix).partition(" ")[0] for key in told_earlier}
            text = self._text(agent, here, directory, new_conflicts, reminders, known_sides)
            self._notices.say(agent, text, keys[:_MAX_KEYS])

    def _just_ended(self, agent: str, prefix: str, conflicts: Sequence[Conflict], told: Collection[str]) -> list[Clash]:
        """Remember the current clashes, and return the reported ones that have gone since the previous hook."""
        current = {prefix + _key(conflict, clash): clash for conflict in conflicts for clash in conflict.files}
        previous = self._previous.get((agent, prefix), {})
        put_newest(self._previous, (agent, prefix), current, _MAX_AGENTS)
        return [clash for key, clash in previous.items() if key in told and key not in current]

    def _is_own(self, agent: str, here: Checkout, item: Clash | Break, theirs: Party, lines: LineClaims) -> bool:
        """Return true if the item concerns this agent.

        A file concerns every agent that wrote to it. A file without uncommitted changes also concerns an agent that
        commits or pushes here.
        """
        recorder = self._work.checkout(here).recorder
        path = from_wire(item.our_path if isinstance(item, Break) else item.path)
        state = recorder.store.file(recorder.id, path)
        if state and any(owner.may_be(agent) for owner in state.ownership.owners):
            # If somebody else's claim keeps the agent out of the file, the agent must stop, and not go on.
            return not lines.is_exclusive(agent, here, recorder, path)
        # After `synapse-git split` has moved the agent's changes to another worktree, the agent commits there, although
        # its session stays here. That worktree may be the other side of this conflict.
        works_there = bool(theirs.worktree) and self._sessions.may_work(agent, from_wire(theirs.worktree))
        if agent in self._publishing and state is None and (theirs.is_base or not works_there):
            return True
        for stored in recorder.store.latest_entries_of(recorder.id, path, _MAX_ENTRIES):
            entry = stored.entry
            if entry.undone and works_there and any(owner.may_be(agent) for owner in entry.owners):
                # The split has taken the agent's lines out of this file.
                return False
            # `moved` means that Git only moved lines, as for a stash.
            if entry.writer.may_be(agent) and not entry.moved:
                return True
        return False

    def _text(
        self,
        agent: str,
        here: Checkout,
        directory: str,
        conflicts: Sequence[Conflict],
        reminders: Sequence[Conflict],
        known_sides: Collection[str],
    ) -> str:
        """Return the notice's text.

        The new ``conflicts`` that the agent can act on come first, then the other new ones, then the ``reminders``.
        ``known_sides`` has the `_side_key` of each side whose conflict the agent has already heard of.
        """
        quotes = ConflictQuotes(here, excerpts.MAX_LINES)
        conflicts = sorted(conflicts, key=lambda conflict: not (conflict.breaks or _to_act_on(conflict)))
        subject = f"Your work in {show(directory)}" if directory else "Your work"
        landing_failed = self._landing_failed(agent, here)
        lines, advice = [], []
        for conflict in conflicts[:_MAX_SIDES]:
            other = self._other_side(agent, here, conflict)
            own_advice = _advice(here, conflict, directory, landing_failed=landing_failed)
            if not own_advice:
                lines.append(self._in_brief(subject, other, conflict))
                continue
            advice += own_advice
            lines += self._describe(here, subject, other, conflict, quotes)
            hints = wording.push_state(conflict), wording.log_advice(conflict, directory)
            lines += [f"  {hint}" for hint in hints if hint]
        lines += dict.fromkeys(advice)
        # We cannot tell two agents with one task from two tasks that meet in a file. The agent can.
        if any(_may_be_same_task(one) and _side_key(one.theirs) not in known_sides for one in conflicts[:_MAX_SIDES]):
            lines[-1] += f" {_SAME_TASK}"
        if len(conflicts) > _MAX_SIDES:
            lines.append(f"For {len(conflicts) - _MAX_SIDES} more:  synapse-git conflicts")
        if reminders:
            sides = [
                f"with {self._other_side(agent, here, conflict)} in {_locations(conflict.files)}"
                for conflict in reminders
            ]
            verb = "will" if all(conflict.certain for conflict in reminders) else "may"
            lines.append(f"synapse-git: A reminder: {subject} {verb} conflict {texts.few(sides, _MAX_SIDES)}. Go on.")
        return "\n".join(lines)

    def _in_brief(self, subject: str, other: str, conflict: Conflict) -> str:
        """Return a single line for a conflict that the other side has to resolve, or that is not certain yet."""
        if conflict.breaks:
            first = break_wording.describe(conflict.breaks[0], "your work", "that branch").removesuffix(".")
            what = texts.few([first], 1, len(conflict.breaks))
            fact = f"{subject} will break when it is merged with {other}: {what}."
        elif conflict.certain:
            fact = f"{subject} will conflict with {other} in {_locations(conflict.certain)}. Yours came first."
            return f"synapse-git: {fact} {wording.push_state(conflict)} Go on: whoever merges second resolves it."
        else:
            fact = _also_changes(other, conflict)
        return f"synapse-git: {fact} You need not do anything."

    def _landing_failed(self, agent: str, here: Checkout) -> bool:
        """Return true if ``synapse-git land`` has failed for the current commit during this agent's session."""
        session = self._sessions.get(session_of(agent))
        if session is None:
            return False
        head = refs.head(here.git_dir)
        failures = landing_state.read(here).failures.values()
        return any(failure.commit == head and failure.at > session.began for failure in failures)

    def _other_side(self, agent: str, here: Checkout, conflict: Conflict) -> str:
        """Describe the conflict's other side. Its agents are listed by the names that ``synapse-git send`` accepts."""
        theirs = conflict.theirs
        other = wording.name(msgspec.structs.replace(theirs, machine=""))
        if theirs.branch:
            other = f"branch {other}"
        if _is_uncommitted_on_base(here, conflict):
            other = f"uncommitted edits on {other}"
        agents_there = []
        if theirs.machine:
            other += " on another machine"
            agents_there = [f"{theirs.machine}/{name}" for name in theirs.agents] or [theirs.machine]
        elif theirs.worktree:
            present = self._sessions.present_in(from_wire(theirs.worktree))
            agents_there = [name for name in present if not agent_names.related(name, agent)]
        if agents_there:
            other += f" ({texts.few([texts.safe(name, most=80) for name in agents_there], 2)})"
        return other

    def _describe(
        self, here: Checkout, subject: str, other: str, conflict: Conflict, quotes: ConflictQuotes
    ) -> list[str]:
        if conflict.breaks:
            return _describe_breaks(subject, other, conflict)
        # No file is known to conflict, and none depends on a merge driver. So the lines could not be compared.
        if not conflict.certain and not conflict.with_driver:
            return [f"synapse-git: {_also_changes(other, conflict)}"]
        verb = "will" if conflict.certain else "may"
        lines = [f"synapse-git: {subject} {verb} conflict with {other} when they are merged:"]
        to_act_on = _to_act_on(conflict)
        for clash in sorted(conflict.files, key=lambda clash: clash not in to_act_on)[:_MAX_FILES]:
            line = f"  {wording.place(clash)}: {wording.describe_clash(clash)}"
            if clash.is_certain and clash not in to_act_on:
                line += ". Yours came first"
            lines.append(line)
            rows = _lock_file_advice(here, conflict, clash) or quotes.of(conflict.change, clash)
            lines += [f"    {row}" for row in rows]
        if len(conflict.files) > _MAX_FILES:
            lines.append(f"  and {len(conflict.files) - _MAX_FILES} more:  synapse-git conflicts")
        return lines


def _lock_file_advice(here: Checkout, conflict: Conflict, clash: Clash) -> list[str]:
    """Return the rows that replace the quote of a lock file's lines. Return none for any other file."""
    path = from_wire(clash.path)
    if clash.kind in ("deleted", "moved") or not package_managers.relock_command(path):
        return []
    # Another branch's change reaches the agent through the base, once that branch is merged.
    distance = None if conflict.theirs.is_base else base_distance.measure(here.git_dir)
    base = distance.base.short if distance else conflict.theirs.branch
    return ["For later, when the update of your branch stops here:", lock_conflicts.advice(path, base, here.root)]


def _is_uncommitted_on_base(here: Checkout, conflict: Conflict) -> bool:
    """Return true if the other side is a checkout of a base branch such as main, and has only uncommitted changes."""
    change = conflict.change
    if change is None or not change.worktree or change.tip != change.base:
        return False
    return mainlines.read(here.common_dir).is_long_lived(conflict.theirs.branch)


def _locations(clashes: Sequence[Clash]) -> str:
    return texts.few([*map(wording.place, clashes)], _MAX_FILES)


def _also_changes(other: str, conflict: Conflict) -> str:
    paths = texts.few([*map(wording.path_of, conflict.files)])
    return f"The work of {other} also changes {paths}. The lines cannot be compared yet."


def _describe_breaks(subject: str, other: str, conflict: Conflict) -> list[str]:
    heading = f"synapse-git: {subject} will break when it is merged with {other}. Git will not notice this:"
    theirs = wording.name(conflict.theirs) if conflict.theirs.is_base else "that branch"
    rows = [f"  {break_wording.describe(item, 'your work', theirs)}" for item in conflict.breaks]
    return [heading, *row_lists.capped(rows, _MAX_BREAKS, "  and {} more:  synapse-git conflicts")]


def _narrowed(conflict: Conflict, items: Sequence[Clash | Break]) -> Conflict:
    """Return a copy of the conflict that has only ``items``.

    The files of the breaks that were reported earlier are also removed from ``change``, which selects the diff to show.
    """
    files = tuple(item for item in items if isinstance(item, Clash))
    breaks = tuple(item for item in items if isinstance(item, Break))
    change = conflict.change
    if change and breaks:
        earlier = {*(breakage.their_path, breakage.new_path) for breakage in conflict.breaks}
        earlier -= {*(breakage.their_path, breakage.new_path) for breakage in breaks}
        paths = tuple(path for path in change.paths if path not in earlier)
        change = msgspec.structs.replace(change, paths=paths)
    return msgspec.structs.replace(conflict, files=files, breaks=breaks, change=change)


def _items(conflict: Conflict) -> Sequence[Clash | Break]:
    return conflict.files or conflict.breaks


def _key(conflict: Conflict, item: Clash | Break) -> str:
    """Return the key under which an item is remembered as reported.

    The key includes the kind of conflict. So a file is reported again if the kind changes, as when a possible conflict
    becomes certain, or when the file is deleted.
    """
    if isinstance(item, Break):
        return f"{conflict.theirs.id} {item.kind} {item.name} {show(from_wire(item.path))}"
    return f"{_side_key(conflict.theirs)} {_file_key(item)}"


def _side_key(theirs: Party) -> str:
    # Use the branch name, because the side's id changes when its worktree is removed.
    return f"{theirs.machine}/{theirs.branch}" if theirs.branch and not theirs.is_base else theirs.id


def _file_key(clash: Clash) -> str:
    # An `inserted` clash is a `changed` one in which our side only adds lines, so the two share a key.
    kind = "changed" if clash.kind == "inserted" else clash.kind
    return f"{kind} {wording.path_of(clash)}"


def _taken_over_by_base(conflicts: Sequence[Conflict], ended: Collection[Clash], prefix: str) -> set[str]:
    """Return the keys of clashes with a base branch that the agent already knows from a side that has just disappeared.

    Say the agent was warned of a clash with Ana's branch, and that branch is then merged into main. The same clash now
    exists with main, and need not be reported again. The same applies if the base has been renamed.

    A break is reported again, and so are two files with the same sequence number (``numbered``), because the agent can
    fix those now.
    """
    keys = set()
    for conflict in conflicts:
        if not conflict.theirs.is_base:
            continue
        for clash in conflict.files:
            known = [old_clash for old_clash in ended if _file_key(old_clash) == _file_key(clash)]
            known_lines = {*old_clash.lines for old_clash in known}
            if known and known_lines.issuperset(clash.lines) and clash.kind != "numbered":
                keys.add(prefix + _key(conflict, clash))
    return keys


def _leaves_it_to_them(conflict: Conflict, item: Clash | Break) -> bool:
    """Return true if the other side, and not this agent, is expected to resolve the item.

    If the agents on both sides are warned, only the later writer should act. If both renumbered their files, for
    example, they might pick the same number again.
    """
    # Our side has removed or changed something that their code uses. They have to adapt, unless they are a base branch.
    if isinstance(item, Break) and item.is_ours:
        return not conflict.theirs.is_base
    # `ours_first` means that our lines were written before theirs. An `outline` is a side on another machine.
    if item.is_about_number:
        return item.ours_first
    return conflict.theirs.kind in ("worktree", "outline") and item.ours_first


def _may_be_same_task(conflict: Conflict) -> bool:
    """Return true if the other side is unmerged, and certainly changes the same places as ours."""
    return bool(conflict.certain) and not conflict.theirs.is_base and conflict.caveat != "unfetched"


def _to_act_on(conflict: Conflict) -> list[Clash]:
    """Return the certain clashes that this side has to resolve."""
    return [clash for clash in conflict.certain if not _leaves_it_to_them(conflict, clash)]


def _advice(here: Checkout, conflict: Conflict, directory: str, *, landing_failed: bool) -> list[str]:
    """Return sentences that tell the agent what to do about a conflict, or none if it need not act."""
    # `land` has already chosen between a rebase and a merge, and has given its advice.
    if landing_failed and conflict.theirs.is_base:
        return ["Update the branch as the failed landing has advised, and resolve this there."]
    go_on = f"{_GO_ON} {_NOT_COMMITTED}" if _is_uncommitted_on_base(here, conflict) else _GO_ON
    sentences = [_advice_for_break(conflict, item, directory) for item in conflict.breaks if not item.ours_first]
    distance = base_distance.measure(here.git_dir) if sentences and conflict.theirs.is_base else None
    if distance and distance.is_base_unpushed and distance.base.short == conflict.theirs.branch:
        sentences = [f"{show(distance.base.short)} has unpushed commits. Tell the user, and merge it only if asked."]
    if conflict.with_driver and not conflict.certain:
        sentences.append(go_on)
    for clash in _to_act_on(conflict):
        # `unfetched`: our changes are pushed, and the other side's newer base may already contain them. `unclear_base`:
        # a side's base could be any of several branches.
        if conflict.caveat == "unfetched":
            sentences.append(wording.MAY_BE_MERGED)
        elif clash.kind == "numbered":
            sentences.append(wording.renumber(conflict, [clash]))
        elif conflict.theirs.is_base and conflict.caveat == "unclear_base":
            sentences.append(wording.update_from_base(conflict))
        else:
            sentences.append(go_on)
    return sentences


def _advice_for_break(conflict: Conflict, item: Break, directory: str) -> str:
    if conflict.caveat == "unfetched":
        return f"Tell the user. {wording.MAY_BE_MERGED}"
    # `number` and `twice` mean that both sides add the same number or the same name. In all other kinds, one side uses
    # what the other has changed, and `is_ours` is true if our side made that change.
    if item.kind == "number":
        return wording.renumber(conflict, [item])
    if conflict.theirs.is_base:
        return break_wording.update_from_base(conflict, directory)
    if item.kind == "twice":
        return "Give yours another name if it does something else. Otherwise go on, and tell the user."
    if not item.is_ours:
        return "That change is not merged yet, so keep your code working as it is. Go on, and tell the user about this."
    if item.is_removal:
        return "Go on, and tell the user. If your task allows it, keep the old name as an alias."
    return "Go on, and tell the user. If your task allows it, keep the old calls working, such as by a default value."
