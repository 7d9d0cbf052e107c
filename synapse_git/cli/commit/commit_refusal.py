"""Why `commit` cannot leave the other writers' changes out, and the command that works instead."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from synapse_git.agents import agent_states, background_waits
from synapse_git.agents.known_actors import WorkState
from synapse_git.agents.printed_waits import PrintedWait
from synapse_git.base import texts
from synapse_git.base.errors import Refused
from synapse_git.changes.commit import planning as commit_plan
from synapse_git.changes.commit import prerequisites
from synapse_git.changes.commit.order import Trials
from synapse_git.changes.commit.planning import CommitSpec, Plan, WriterInFile
from synapse_git.changes.separability.cuts import DOUBTS
from synapse_git.changes.turns.chosen_turns import TurnWork, turn_number
from synapse_git.changes.uncommitted import moves
from synapse_git.changes.uncommitted.checkout_work import Work, matches, names_of, written_by
from synapse_git.cli.commit import commit_tested
from synapse_git.cli.commit.commit_call import CommitCall
from synapse_git.cli.commit.commit_wait import will_commit
from synapse_git.cli.common import output, work_access
from synapse_git.cli.common.context import Context
from synapse_git.client.hub_actors import HubActors
from synapse_git.history.lines.writers import NOBODY, YOU

_SHOWN = 5
_MAX_TYPED_PATHS = 100


def refusal(context: Context, work: Work, request: CommitSpec, plan: Plan, call: CommitCall) -> Refused:
    """The refusal of a ``plan`` with dependencies. Raises: CheckoutError."""
    own = " and ".join(map(texts.safe, request.writers))
    if isinstance(work, TurnWork):
        own = " and ".join(f"turn {number}" for number in sorted(work.numbers))
    if isinstance(work, TurnWork):
        fix = _for_turns(context, work, request, plan, call)
    elif all(work_access.may_act_for(context, work, name) for name in names_of(plan.others)):
        fix = _for_owner(context, work, request, plan, call)
    else:
        fix = f"{adoption(context, work, plan)} {_for_agent(context, work, request, plan, call)}".lstrip()
    if all(dependency.reason == "name" for dependency in plan.ties):
        fix = f"{about_force(plan)} {fix}"
    elif all(dependency.reason in ("name", "superseded") for dependency in plan.ties):
        fix = f"{fix}. If the earlier text holds no secret, add --force to commit it as it was"
    elif any(dependency.reason == "unparsed" for dependency in plan.ties):
        fix = " ".join([*_without_parser(context, work, request, plan, call), fix])
    if call.amended:
        fix = f"If another commit is made first, leave out --amend, since it would change that commit. {fix}"
    return refused(reason(context, own, plan), fix)


def refused(detail: str, fix: str) -> Refused:
    """Make a refusal that has no reason code."""
    return Refused(output.problem("", detail) | {"fix": fix})


def reason(context: Context, own: str, plan: Plan) -> str:
    """Say where the changes of ``own`` are tied to those of others."""
    others = work_access.all_called(context, names_of(plan.others))
    places = [f"{dependency.place}: {dependency.detail}" for dependency in plan.ties[:_SHOWN]]
    if len(plan.ties) > _SHOWN:
        places.append(texts.count(len(plan.ties) - _SHOWN, "more place"))
    is_later = any(dependency.reason not in ("outdated", "superseded") for dependency in plan.ties)
    relation = "build on uncommitted ones of" if is_later else "were rewritten by"
    return f"the changes of {own} {relation} {others}. {'; '.join(places)}. Nothing was committed"


def about_force(plan: Plan) -> str:
    """Say how to overrule ties that are only a guess; '' if any is certain."""
    if all(dependency.reason == "name" for dependency in plan.ties):
        return "If the name is also defined elsewhere, add --force."
    if all(dependency.reason in DOUBTS for dependency in plan.ties):
        return "If each change can stand alone, add --force and check the commit."
    return ""


def adoption(context: Context, work: Work, plan: Plan) -> str:
    """Say how the agent takes the uncertain lines that tie its commit, if they may be its own; else return ''."""
    tied_to = names_of(writer for writer in plan.others if not writer.is_doubtful)
    for name, paths in work.uncertain([work_access.acting_agent(context)]).items():
        if name in tied_to:
            adopt = work_access.for_files(context, work, ["adopt", name], paths)
            return f"If you made all the changes that count as by {texts.safe(name)}, run `{adopt}`, and commit again."
    return ""


def wait_advice(context: Context, root: str, paths: Sequence[str]) -> str:
    """Print the wait that works for the calling agent. The command stands last."""
    agent = work_access.acting_agent(context)
    if background_waits.is_woken(context.hub, agent) or HubActors(context.hub).is_woken(agent):
        return background_waits.without_claiming(root, paths)
    return background_waits.short_advice(PrintedWait(root, tuple(paths)).operands)


def _without_parser(context: Context, work: Work, request: CommitSpec, plan: Plan, call: CommitCall) -> Iterator[str]:
    """The ways to part changes that touch. A command is offered only if its own plan has no obstacle."""
    is_agent = bool(work_access.acting_agent(context))
    paths = work_access.with_both_names(work, {dependency.path for dependency in plan.ties})
    narrowed = request._replace(pathspecs=work_access.exact_pathspecs(work, paths))
    files = output.listed(paths)
    if words := _commit_of_earlier(work, narrowed, plan, call.without_message()):
        first = work_access.for_files(context, work, words, paths)
        if is_agent and not isinstance(work, TurnWork):
            yield f"The earlier writer or the user can commit first: `{first}`."
        else:
            yield f"The earlier changes can be committed first: `{first}`."
    if words := _undo_of_later(work, narrowed):
        undo = work_access.for_files(context, work, words, paths)
        if YOU in request.writers:
            yield f"All your own edits in {files} can be discarded: `{undo}`."
        else:
            yield f"The later changes in {files} can be undone: `{undo}`."
    if force := about_force(plan):
        yield force


def _commit_of_earlier(work: Work, request: CommitSpec, plan: Plan, call: CommitCall) -> Sequence[str]:
    """The words that commit what the request is tied to; none if that would be refused too."""
    others = names_of(plan.others)
    numbers = sorted(filter(None, map(turn_number, others)))
    if numbers and isinstance(work, TurnWork):
        numbers = [number for number in numbers if number < max(work.numbers)]
        others = [name for name in others if turn_number(name) in numbers]
        command = call._replace(turns=numbers).of(request.writers)
    else:
        work = _without_turns(work)
        command = call._replace(turns=()).of(others)
    first = commit_plan.plan(work, CommitSpec(others, request.pathspecs))
    return command.words if first.parts and not first.ties else []


def _undo_of_later(work: Work, request: CommitSpec) -> Sequence[str]:
    """The words that undo the requested changes; none if no single command does."""
    from synapse_git.changes.undo import planning as undo_plan
    from synapse_git.changes.undo import request as undo_request  # slow to load

    numbers = list(work.numbers) if isinstance(work, TurnWork) else [0]
    if len(request.writers) > 1 or len(numbers) > 1:
        return []
    undo = undo_request.UndoRequest(request.writers[0], pathspecs=list(request.pathspecs), turn=numbers[0])
    if undo_plan.plan(_without_turns(work), undo).obstacles:
        return []
    if undo.turn:
        return ["undo", undo.writer, "--turn", str(undo.turn)]
    return ["undo", undo.writer]


def _without_turns(work: Work) -> Work:
    return Work(work.store, work.worktree, work.tree)


def _for_turns(context: Context, work: Work, request: CommitSpec, plan: Plan, call: CommitCall) -> str:
    needed = [name for name in commit_plan.with_all_needed(work, request, plan) if name not in request.writers]
    numbers = sorted(map(turn_number, needed))
    if not all(numbers):
        if advice := _for_working_agents(context, _without_turns(work), plan, call):
            return advice
        if any(dependency.reason in ("outdated", "superseded") for dependency in plan.ties):
            return "Leave out --turn to see how to commit them together"
        return "Commit those first"
    options = " ".join(f"--turn {number}" for number in numbers)
    return f"Add {options} to commit them together"


def _for_owner(context: Context, work: Work, request: CommitSpec, plan: Plan, call: CommitCall) -> str:
    """For a caller who may commit the other changes too."""
    together = _together(context, work, request, plan, call, prerequisites.find(work, request, plan))
    if _can_go_first(work, plan):
        return f"Commit those first, or {together}"
    return f"You can {together}"


def _together(
    context: Context, work: Work, request: CommitSpec, plan: Plan, call: CommitCall, needed: Sequence[WriterInFile]
) -> str:
    """The clause and command for a commit that takes others' changes only from the files where it needs them."""
    partners = sorted({change.writer for change in needed}.difference(request.writers))
    shared = work_access.with_both_names(work, {change.path for change in needed})
    whose = work_access.all_called(context, partners)
    taken = f"all changes by {whose} in {output.listed(shared)}"
    words = _words_for(call, [*partners, *request.writers])
    rest = [part.file for part in plan.parts if part.file.path not in shared]
    # --of applies to every path, and naming a file takes its uncertain lines. Such files need a commit of their own.
    owners = NOBODY.union(*(file.owners for file in rest))
    takes_more = any(owner.is_uncertain or written_by(*partners)(owner) for owner in owners)
    if takes_more or len(rest) > _MAX_TYPED_PATHS:
        command = work_access.for_files(context, work, words, shared)
        return f"commit a part together with {taken}, and then try again: {command}"
    command = work_access.for_files(context, work, words, [*shared, *(file.path for file in rest)])
    return f"commit all together, with {taken}: {command}"


def _for_agent(context: Context, work: Work, request: CommitSpec, plan: Plan, call: CommitCall) -> str:
    if fix := _for_working_agents(context, work, plan, call) or _for_joined_files(context, work, request, plan, call):
        return fix
    states = agent_states.read(context.hub, HubActors(context.hub))
    needed = prerequisites.find(work, request, plan)
    together = _together(context, work, request, plan, call, needed)
    partners = sorted({change.writer for change in needed}.difference(request.writers))
    idle = [name for name in partners if states.of(name).is_idle_or_ended]
    why = f"{idle[0]} is idle. " if idle else ""
    if partners and all(states.of(name).activity is WorkState.IDLE for name in partners):
        return f"{why}Run this, which asks the user, to {together}"
    return f"{why}The user can {together}"


def _for_working_agents(context: Context, work: Work, plan: Plan, call: CommitCall) -> str:
    """Advise an agent whose kind of commit does not wait by itself, if only working agents are in its way."""
    agent, others = work_access.acting_agent(context), names_of(plan.others)
    if not agent or will_commit(context, others) != others:
        return ""
    order = Trials(work, CommitSpec([agent])).order()
    if order is None or will_commit(context, order.needed) != order.needed:
        return ""
    awaited = order.first or others
    is_circle = bool(order.needed) and not order.first
    is_awaited = any(HubActors(context.hub).waits().leads_to(name, agent) for name in awaited)
    if call.amended or is_circle or is_awaited:
        whole = call._replace(writers=(), turns=(), paths=()).as_new_commit().line
        if work_access.is_elsewhere(context, work):
            whole = whole._replace(directory=work.tree.root)
        return f"A new commit of all your work waits for theirs by itself: {whole}"
    paths = [file.path for file in work.files() if any(map(written_by(*awaited), file.owners))]
    return wait_advice(context, work.tree.root, paths[:_SHOWN])


def _for_joined_files(context: Context, work: Work, request: CommitSpec, plan: Plan, call: CommitCall) -> str:
    """Where the agent and another have rewritten each other's lines, either may commit both. '' elsewhere."""
    joined = moves.joined_files(work.lines(), written_by(*request.writers))
    paths = {path for path in joined if matches(path, request.pathspecs)}
    if not any(dependency.path in paths for dependency in plan.ties):
        return ""
    if paths != joined.keys():
        paths.update(change.path for change in prerequisites.find(work, request, plan) if change.path in joined)
    partners = names_of(NOBODY.union(*(joined[path] for path in paths)))
    if YOU in partners:
        return ""
    words = _words_for(call, [work_access.acting_agent(context), *partners])
    together = work_access.for_files(context, work, words, sorted(paths))
    states = agent_states.read(context.hub, HubActors(context.hub))
    if any(states.of(name).activity in (WorkState.WORKING, WorkState.WAITING) for name in partners):
        return ""
    return f"Commit both together, and then the rest of yours: {together}"


def _words_for(call: CommitCall, writers: Sequence[str]) -> Sequence[str]:
    """The call for some files of several writers. `alone` cannot test such a part, so it is made without that check."""
    return call._replace(flags=[flag for flag in call.flags if flag != commit_tested.OPTION]).of(writers).words


def _can_go_first(work: Work, plan: Plan) -> bool:
    return not commit_plan.plan(work, CommitSpec(names_of(plan.others))).ties
