"""Tell an agent that its lines conflict with another branch, or break with it.

Nothing is queued: each hook asks for the conflicts as they are, so one that has ended is never told.
"""

from __future__ import annotations

import os
from collections.abc import Collection, Iterable, Sequence

import msgspec

from synapse_git.agents import agent_names
from synapse_git.agents.agent_names import session_of
from synapse_git.base import texts
from synapse_git.base.bounded import trim
from synapse_git.base.repo_paths import from_wire, show
from synapse_git.landing.model import state as landing_state
from synapse_git.merging import break_wording, wording
from synapse_git.protocol.conflict import Break, Clash, Conflict, Party
from synapse_git.repo import base_distance, mainlines, refs
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.dialects.agent_event import Moment
from synapse_hub.guard.line_authors.work_owners import WorkOwners
from synapse_hub.guard.notices import excerpts
from synapse_hub.guard.notices.conflict_quotes import ConflictQuotes
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.history_services.conflict_watch import ConflictWatch

_KEY = "conflict "
_MAX_SIDES = 3
_MAX_FILES = 3
_MAX_BREAKS = 10
# Fewer than the keys that are remembered for an agent, or the forgotten ones would be told again at every call.
_MAX_KEYS = 2000
_MAX_AGENTS = 1000
_MAX_PLACES = 3
_MAX_ENTRIES = 50
_GO_ON = "Go on with your task, and resolve this when you update your branch."
_NOT_COMMITTED = "An update brings those edits only after they are committed."


class ConflictNotices:
    """Give the details of a conflict once for each file and other branch, while that conflict lasts.

    A commit or a push brings a reminder of one line. Methods may raise `CheckoutError`.
    """

    def __init__(self, sessions: Sessions, work: WorkOwners, watch: ConflictWatch) -> None:
        self._sessions = sessions
        self._work = work
        self._notices = sessions.notices
        self._watch = watch
        # By agent: the roots of the worktrees in which it last wrote.
        self._places: dict[str, dict[str, None]] = {}
        # The agents that have just committed or pushed, and have not heard of their conflicts since.
        self._publishing: dict[str, None] = {}
        # By agent and worktree: the conflicts in files at its previous hook, by their keys.
        self._previous: dict[tuple[str, str], dict[str, Clash]] = {}

    def note_writes(self, agent: str, checkouts: Iterable[Checkout]) -> None:
        for here in checkouts:
            places = self._places.setdefault(agent, {})
            places[here.outer.root] = None
            trim(places, _MAX_PLACES)
        trim(self._places, _MAX_AGENTS)

    def tell_again(self, agent: str) -> None:
        """The agent commits or pushes."""
        self._publishing[agent] = None
        trim(self._publishing, _MAX_AGENTS)

    def tell(self, run: HookRun) -> None:
        """Put what is new into the answer to this hook."""
        if run.event.moment is Moment.START:  # perhaps under the name of an earlier session
            self._places.pop(run.agent, None)
        home = run.home.outer if run.home else None
        if home and not self._tell_of(run.agent, home, ""):
            return
        for root in list(self._places.get(run.agent, ())):
            if (home and root == home.root) or not os.path.lexists(f"{root}/.git"):
                continue
            if here := run.checkouts.around(root):
                self._tell_of(run.agent, here, root)
        self._publishing.pop(run.agent, None)

    def _tell_of(self, agent: str, here: Checkout, directory: str) -> bool:
        """False if the comparison is not ready. ``directory``: the root of ``here``, '' if the agent is in it."""
        conflicts = self._watch.of(here.common_dir).conflicts_of(here)
        if conflicts is None:
            return False
        prefix = f"{_KEY}{here.tree()} "
        told = set(self._notices.told_keys(agent, prefix))
        ended = self._just_ended(agent, prefix, conflicts, told)
        inherited = _taken_over_by_base(conflicts, ended, prefix)
        self._notices.remember(agent, inherited)
        told |= inherited
        settled = set[str]()
        for found in conflicts:
            for item in _items(found):
                # A commit or a push is a reminder only for the side that is to act.
                if agent not in self._publishing or _leaves_it_to_them(found, item):
                    settled.add(prefix + _key(found, item))
        self._notices.forget_key(agent, *(told - settled))
        told_earlier, told = told, told & settled
        if len(told) >= _MAX_KEYS:
            return True
        news, reminders, keys = [], [], list[str]()
        for found in conflicts:
            untold = [item for item in _items(found) if prefix + _key(found, item) not in told]
            if own := [item for item in untold if self._is_own(agent, here, item, found.theirs)]:
                known = [item for item in own if isinstance(item, Clash) and prefix + _key(found, item) in told_earlier]
                if known:
                    reminders.append(_narrowed(found, known))
                if unknown := [item for item in own if item not in known]:
                    news.append(_narrowed(found, unknown))
                keys += [prefix + _key(found, item) for item in own]
        if keys:
            self._notices.say(agent, self._text(agent, here, directory, news, reminders), keys[:_MAX_KEYS])
        return True

    def _just_ended(self, agent: str, prefix: str, conflicts: Sequence[Conflict], told: Collection[str]) -> list[Clash]:
        """Remember the current conflicts, and return the told ones that have gone since the previous hook."""
        current = {prefix + _key(found, clash): clash for found in conflicts for clash in found.files}
        previous = self._previous.pop((agent, prefix), {})
        self._previous[agent, prefix] = current
        trim(self._previous, _MAX_AGENTS)
        return [clash for key, clash in previous.items() if key in told and key not in current]

    def _is_own(self, agent: str, here: Checkout, item: Clash | Break, theirs: Party) -> bool:
        """A file concerns those who wrote to it. A committed one also concerns whoever commits or pushes here."""
        recorder = self._work.checkout(here).recorder
        path = from_wire(item.our_path if isinstance(item, Break) else item.path)
        state = recorder.store.file(recorder.id, path)
        if state and any(owner.may_be(agent) for owner in state.ownership.owners):
            return True
        # After a split it commits on the other side, although its session stays here.
        works_there = bool(theirs.worktree) and self._sessions.may_work(agent, from_wire(theirs.worktree))
        if agent in self._publishing and state is None and (theirs.is_base or not works_there):
            return True
        for stored in recorder.store.latest_entries_of(recorder.id, path, _MAX_ENTRIES):
            entry = stored.entry
            if entry.undone and works_there and any(owner.may_be(agent) for owner in entry.owners):
                return False  # the split has taken its lines out of this file
            if entry.writer.may_be(agent) and not entry.moved:
                return True
        return False

    def _text(
        self, agent: str, here: Checkout, directory: str, conflicts: Sequence[Conflict], reminders: Sequence[Conflict]
    ) -> str:
        """Word the new ``conflicts``, beginning with those that the agent can act on, and then the ``reminders``."""
        quotes = ConflictQuotes(here, excerpts.MAX_LINES)
        conflicts = sorted(conflicts, key=lambda found: not (found.breaks or _to_act_on(found)))
        subject = f"Your work in {show(directory)}" if directory else "Your work"
        landing_failed = self._landing_failed(agent, here)
        lines, advice = [], []
        for found in conflicts[:_MAX_SIDES]:
            other = self._other_side(agent, here, found)
            own_advice = _advice(here, found, directory, landing_failed=landing_failed)
            if not own_advice:
                lines.append(self._in_brief(subject, other, found))
                continue
            advice += own_advice
            lines += self._describe(subject, other, found, quotes)
            if look := wording.log_advice(found, directory):
                lines.append(f"  {look}")
        if len(conflicts) > _MAX_SIDES:
            lines.append(f"For {len(conflicts) - _MAX_SIDES} more:  synapse-git conflicts")
        lines += dict.fromkeys(advice)
        if reminders:
            sides = [f"with {self._other_side(agent, here, found)} in {_places(found.files)}" for found in reminders]
            verb = "will" if all(found.certain for found in reminders) else "may"
            lines.append(f"synapse-git: A reminder: {subject} {verb} conflict {texts.few(sides, _MAX_SIDES)}. Go on.")
        return "\n".join(lines)

    def _in_brief(self, subject: str, other: str, found: Conflict) -> str:
        """One line for a conflict that is left to the other side, or is not certain yet."""
        if found.breaks:
            first = break_wording.describe(found.breaks[0], "your work", "that branch").removesuffix(".")
            what = texts.few([first], 1, len(found.breaks))
            fact = f"{subject} will break when it is merged with {other}: {what}."
        elif found.certain:
            fact = f"{subject} will conflict with {other} in {_places(found.certain)}. Yours came first."
            return f"synapse-git: {fact} Go on: whoever merges second resolves it."
        else:
            fact = _also_changes(other, found)
        return f"synapse-git: {fact} You need not do anything."

    def _landing_failed(self, agent: str, here: Checkout) -> bool:
        """Has the present commit failed to land during this agent's session?"""
        session = self._sessions.get(session_of(agent))
        if session is None:
            return False
        head = refs.head(here.git_dir)
        failures = landing_state.read(here).failures.values()
        return any(failure.commit == head and failure.at > session.began for failure in failures)

    def _other_side(self, agent: str, here: Checkout, found: Conflict) -> str:
        """With its agents, by the names under which `send` reaches them."""
        theirs = found.theirs
        other = wording.name(msgspec.structs.replace(theirs, machine=""))
        if theirs.branch:
            other = f"branch {other}"
        if _is_uncommitted_on_base(here, found):
            other = f"uncommitted edits on {other}"
        there = []
        if theirs.machine:
            other += " on another machine"
            there = [f"{theirs.machine}/{name}" for name in theirs.agents] or [theirs.machine]
        elif theirs.worktree:
            present = self._sessions.present_in(from_wire(theirs.worktree))
            there = [name for name in present if not agent_names.related(name, agent)]
        if there:
            other += f" ({texts.few([texts.safe(name, most=80) for name in there], 2)})"
        return other

    def _describe(self, subject: str, other: str, found: Conflict, quotes: ConflictQuotes) -> list[str]:
        if found.breaks:
            return _describe_breaks(subject, other, found)
        if not found.certain and not found.with_driver:
            return [f"synapse-git: {_also_changes(other, found)}"]
        verb = "will" if found.certain else "may"
        lines = [f"synapse-git: {subject} {verb} conflict with {other} when they are merged:"]
        to_act_on = _to_act_on(found)
        for clash in sorted(found.files, key=lambda clash: clash not in to_act_on)[:_MAX_FILES]:
            line = f"  {wording.place(clash)}: {wording.describe_clash(clash)}"
            if clash.is_certain and clash not in to_act_on:
                line += ". Yours came first"
            lines.append(line)
            lines += [f"    {row}" for row in quotes.of(found.change, clash)]
        if len(found.files) > _MAX_FILES:
            lines.append(f"  and {len(found.files) - _MAX_FILES} more:  synapse-git conflicts")
        return lines


def _is_uncommitted_on_base(here: Checkout, found: Conflict) -> bool:
    """Is the other side a checkout of a base such as main, with only uncommitted work?"""
    change = found.change
    if change is None or not change.worktree or change.tip != change.base:
        return False
    return mainlines.read(here.common_dir).is_long_lived(found.theirs.branch)


def _places(clashes: Sequence[Clash]) -> str:
    return texts.few([*map(wording.place, clashes)], _MAX_FILES)


def _also_changes(other: str, found: Conflict) -> str:
    paths = texts.few([*map(wording.path_of, found.files)])
    return f"The work of {other} also changes {paths}. The lines cannot be compared yet."


def _describe_breaks(subject: str, other: str, found: Conflict) -> list[str]:
    lines = [f"synapse-git: {subject} will break when it is merged with {other}. Git will not notice this:"]
    theirs = wording.name(found.theirs) if found.theirs.is_base else "that branch"
    lines += [f"  {break_wording.describe(one, 'your work', theirs)}" for one in found.breaks[:_MAX_BREAKS]]
    if len(found.breaks) > _MAX_BREAKS:
        lines.append(f"  and {len(found.breaks) - _MAX_BREAKS} more:  synapse-git conflicts")
    return lines


def _narrowed(found: Conflict, items: Sequence[Clash | Break]) -> Conflict:
    """Reduce a conflict to ``items``. Its diff leaves out the files of the breaks that were told before."""
    files = tuple(item for item in items if isinstance(item, Clash))
    breaks = tuple(item for item in items if isinstance(item, Break))
    change = found.change
    if change and breaks:
        earlier = {path for one in found.breaks for path in (one.their_path, one.new_path)}
        earlier -= {path for one in breaks for path in (one.their_path, one.new_path)}
        paths = tuple(path for path in change.paths if path not in earlier)
        change = msgspec.structs.replace(change, paths=paths)
    return msgspec.structs.replace(found, files=files, breaks=breaks, change=change)


def _items(found: Conflict) -> Sequence[Clash | Break]:
    return found.files or found.breaks


def _key(found: Conflict, item: Clash | Break) -> str:
    """A file is news again if its conflict is of another kind: after "also changes", or once it is deleted."""
    if isinstance(item, Break):
        return f"{found.theirs.id} {item.kind} {item.name} {show(from_wire(item.path))}"
    theirs = found.theirs
    if theirs.branch and not theirs.is_base:  # its id changes when its worktree is removed
        return f"{theirs.machine}/{theirs.branch} {_file_key(item)}"
    return f"{theirs.id} {_file_key(item)}"


def _file_key(clash: Clash) -> str:
    kind = "changed" if clash.kind == "inserted" else clash.kind
    return f"{kind} {wording.path_of(clash)}"


def _taken_over_by_base(conflicts: Sequence[Conflict], ended: Collection[Clash], prefix: str) -> set[str]:
    """Find the keys of the conflicts with a base that the agent already knows from a side that has just gone.

    That side was merged, or the base has another name now. A break or a number is news again: it can be mended now.
    """
    keys = set()
    for found in conflicts:
        if not found.theirs.is_base:
            continue
        for clash in found.files:
            known = [told for told in ended if _file_key(told) == _file_key(clash)]
            known_lines = {lines for told in known for lines in told.lines}
            if known and known_lines.issuperset(clash.lines) and clash.kind != "numbered":
                keys.add(prefix + _key(found, clash))
    return keys


def _leaves_it_to_them(found: Conflict, item: Clash | Break) -> bool:
    """Of two writers who are both told, only the later one acts. If both took a new number, they might meet again."""
    if isinstance(item, Break) and item.is_ours:
        return not found.theirs.is_base
    return found.theirs.kind in ("worktree", "outline") and item.ours_first


def _to_act_on(found: Conflict) -> list[Clash]:
    return [clash for clash in found.certain if not _leaves_it_to_them(found, clash)]


def _advice(here: Checkout, found: Conflict, directory: str, *, landing_failed: bool) -> list[str]:
    if landing_failed and found.theirs.is_base:  # `land` has chosen between a rebase and a merge
        return ["Update the branch as the failed landing has advised, and resolve this there."]
    go_on = f"{_GO_ON} {_NOT_COMMITTED}" if _is_uncommitted_on_base(here, found) else _GO_ON
    sentences = [_for_break(found, one, directory) for one in found.breaks if not one.ours_first]
    distance = base_distance.measure(here.git_dir) if sentences and found.theirs.is_base else None
    if distance and distance.is_base_unpushed and distance.base.short == found.theirs.branch:
        sentences = [f"{show(distance.base.short)} has unpushed commits. Tell the user, and merge it only if asked."]
    if found.with_driver and not found.certain:
        sentences.append(go_on)
    for clash in _to_act_on(found):
        if found.caveat == "unfetched":
            sentences.append(wording.MAY_BE_MERGED)
        elif clash.kind == "numbered":
            sentences.append(wording.RENUMBER)
        elif found.theirs.is_base and found.caveat == "unclear_base":
            sentences.append(wording.update_from_base(found))
        else:
            sentences.append(go_on)
    return sentences


def _for_break(found: Conflict, one: Break, directory: str) -> str:
    if found.caveat == "unfetched":
        return f"Tell the user. {wording.MAY_BE_MERGED}"
    if one.kind == "number":
        return wording.RENUMBER
    if found.theirs.is_base:
        return break_wording.update_from_base(found, directory)
    if one.kind == "twice":
        return "Give yours another name if it does something else. Otherwise go on, and tell the user."
    if not one.is_ours:
        return "That change is not merged yet, so keep your code working as it is. Go on, and tell the user about this."
    if one.is_removal:
        return "Go on, and tell the user. If your task allows it, keep the old name as an alias."
    return "Go on, and tell the user. If your task allows it, keep the old calls working, such as by a default value."
