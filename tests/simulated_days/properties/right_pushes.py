"""Property 2: the product pushes the right commits, and calls a branch merged only if it is.

A push by ``synapse-git`` adds only the marks of the branch and of its base, and removes no unmerged mark.
"""

from tests.simulated_days import marks, printed
from tests.simulated_days.day import Day
from tests.simulated_days.exemptions import Exemption
from tests.simulated_days.facts import Act, Kind
from tests.simulated_days.marks import NONE, Marks
from tests.simulated_days.snapshot import Snapshot


def watch(day: Day, act: Act) -> None:
    """Check each branch that one of our commands has moved on a server."""
    if act.kind is not Kind.PRODUCT:
        return
    for ref in sorted({*act.before.remote, *act.after.remote}):
        if act.before.remote.get(ref) != act.after.remote.get(ref):
            _check_push(day, act, ref)


def check_landing(day: Day, act: Act, name: str, landing: dict) -> None:
    """Check ``landing``, which is what ``land --json`` reports for the branch or detached worktree ``name``."""
    tip = tip_of(act, name)
    chain = day.facts.chain(name)
    if landing["status"] in ("pushed", "landed") and chain:
        day.count("property", "2 right pushes: bases")
        into = landing["into"].removeprefix("origin/").removeprefix("upstream/")
        if into not in chain:
            day.fail("wrong base", f"{name} began on {chain[0]}, and went into {landing['into']}", act.said)
        if into != chain[0]:
            with day.going_on():
                _check_inherited(day, act, name, into)
    if landing["status"] == "already":
        check_merged(day, act, name, tip)
    if "revert" in " ".join(landing["notes"]) and not day.facts.has_revert:
        if not _was_undone(day, act, name, tip):
            day.fail("taken for reverted", f"nobody has reverted anything of {name}", act.said)
        day.exempt(Exemption.LIKE_A_REVERT)


def check_squash(day: Day, act: Act, gained: Marks) -> bool:
    """Check a squash by a soft reset onto a base that has meanwhile ``gained`` marks.

    Return true if the new commit reverts any of those marks. That is a violation, unless the user did it and was
    warned.
    """
    day.count("property", "2 right pushes: squashes")
    reverted = gained - day.oracle.marks(act.after.worktrees[act.root].head)
    if not reverted:
        return False
    is_warned = act.actor is act.machine and "src/" in act.said
    if not is_warned:
        with day.going_on():
            day.fail("a squash reverted its base", marks.show(reverted), act.said)
    return True


def check_merged(day: Day, act: Act, name: str, tip: str) -> None:
    """Check that a branch which the product has called merged really is."""
    day.count("property", "2 right pushes: called merged")
    lacking = min((unmerged(day, tip, base) for base in _base_tips(day, act, name)), key=len)
    if lacking:
        day.fail("taken for merged", f"the base lacks what {name} did to {marks.show(lacking)}", act.said)


def unmerged(day: Day, tip: str, base: str) -> Marks:
    """Return the marks that ``tip`` adds or removes, and ``base`` does not.

    A line that reached the base counts as merged, even if the base has changed it again since.
    """
    change = day.oracle.change(tip, since=base)
    present = day.oracle.marks(base)
    arrived = present | (day.oracle.history(base) - day.facts.reverted)
    return (change.added - arrived) | (change.removed & present)


def tip_of(act: Act, name: str) -> str:
    """The commit of a branch or detached worktree before the act. Empty if there was none."""
    heads = {one.name: one.head for one in act.before.worktrees_of(act.machine)}
    return heads.get(name) or act.before.clones[act.machine].refs.get(name, "")


def _check_inherited(day: Day, act: Act, name: str, into: str) -> None:
    """Check that the product warns when a stacked branch lands unmerged work of the branch below it.

    Its output must name another branch that has that work.
    """
    clone = act.before.clones[act.machine]
    lower = day.facts.bases[name]
    if lower not in clone.branches or name.partition("-")[0] != act.machine.name:
        return
    tip = tip_of(act, name)
    shared = day.oracle.merge_base(day.oracle.merge_base(day.facts.started_at[name], tip), clone.refs[lower])
    merged = marks.union(map(day.oracle.history, _base_tips(day, act, into)))
    inherited = day.oracle.marks(shared) & day.oracle.marks(tip) - merged
    if not inherited:
        return
    day.count("property", "2 right pushes: inherited commits")
    for branch in set(clone.branches) - {name}:
        if inherited & day.oracle.history(clone.refs[branch]) and printed.names(act.said, branch):
            return
    day.fail("inherited commits landed unnamed", f"{name} has {marks.show(inherited)} from {lower}", act.said)


def _was_undone(day: Day, act: Act, name: str, tip: str) -> bool:
    """Return true if the base received the branch's lines, and has none of them any more.

    That looks like a revert, even if somebody only deleted the branch's new file.
    """
    base = act.before.remote[day.published(day.facts.leads_to(name))]
    arrived = day.oracle.change(tip, since=base).added & day.oracle.history(base)
    return bool(arrived) and not arrived & day.oracle.marks(base)


def _base_tips(day: Day, act: Act, name: str) -> list[str]:
    """Where the branch's bases are on the servers, as last fetched, and in the clone."""
    refs = act.before.clones[act.machine].refs
    tips = []
    for base in day.facts.chain(name) or [name]:
        for ref in (base, f"origin/{base}", day.published(base)):
            tips += [act.before.remote.get(ref), refs.get(ref)]
    return [tip for tip in tips if tip]


def _check_push(day: Day, act: Act, ref: str) -> None:
    day.count("property", "2 right pushes: pushes")
    branch = ref.partition("/")[2]
    old, new = _history(day, act.before, ref), _history(day, act.after, ref)
    renamed = {one.branch: act.before.worktrees.get(one.root) for one in act.after.worktrees_of(act.machine)}
    tip = tip_of(act, branch) or renamed[branch].head
    in_bases = marks.union(map(day.oracle.history, _base_tips(day, act, branch)))
    if foreign := new - old - in_bases - day.oracle.history(tip):
        day.fail("a push added foreign work", f"{ref} got {marks.show(foreign)}", act.said)
    if not old:
        return
    published = _history(day, act.before, day.published(day.facts.leads_to(branch)))
    lower = marks.union(_history(day, act.before, f"origin/{base}") for base in day.facts.chain(branch))
    pushed = day.oracle.marks(act.before.remote[ref])
    dropped = pushed - new - published - lower
    day.exempt(Exemption.DROPPED_BY_PUSH, len(dropped & day.facts.given_up))
    if dropped := dropped - day.facts.given_up:
        day.fail("a push removed unmerged work", f"{ref} lost {marks.show(dropped)}", act.said)


def _history(day: Day, snapshot: Snapshot, ref: str) -> Marks:
    commit = snapshot.remote.get(ref)
    return day.oracle.history(commit) if commit else NONE
