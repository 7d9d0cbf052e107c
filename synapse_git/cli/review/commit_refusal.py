"""Why `commit` cannot leave the other writers' changes out, and the command that works instead."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from synapse_git.agents import agent_states
from synapse_git.base import texts
from synapse_git.base.errors import Refused
from synapse_git.changes.commit import planning as commit_plan
from synapse_git.changes.commit.planning import Plan, Request
from synapse_git.changes.dividing.cuts import DOUBTS
from synapse_git.changes.turns.chosen_turns import TurnWork, turn_number
from synapse_git.changes.work import moves
from synapse_git.changes.work.checkout_work import Work, by, matches, names_of
from synapse_git.cli.common import output, work_access
from synapse_git.cli.common.context import Context
from synapse_git.history.lines.writers import NOBODY, YOU

_SHOWN = 5
_OTHER_FILES = "synapse-git commit -m TEXT -- PATH…"


def refusal(context: Context, work: Work, request: Request, plan: Plan) -> Refused:
    """For a ``plan`` with ties. Raises: CheckoutError."""
    own = " and ".join(map(texts.said, request.writers))
    if isinstance(work, TurnWork):
        own = " and ".join(f"turn {number}" for number in sorted(work.numbers))
    others = " and ".join(work_access.called(context, name) for name in names_of(plan.others))
    places = [f"{tie.place}: {tie.detail}" for tie in plan.ties[:_SHOWN]]
    if len(plan.ties) > _SHOWN:
        places.append(texts.count(len(plan.ties) - _SHOWN, "more place"))
    is_later = any(tie.reason != "outdated" for tie in plan.ties)
    relation = "build on uncommitted ones of" if is_later else "were rewritten by"
    detail = f"the changes of {own} {relation} {others}. {'; '.join(places)}. Nothing was committed"
    if isinstance(work, TurnWork):
        fix = _for_turns(work, request, plan)
    elif agent := work_access.acting_agent(context):
        fix = _for_agent(context, work, request, plan, agent)
    else:
        fix = _for_person(work, request, plan)
    if all(tie.reason == "name" for tie in plan.ties):
        fix = f"If the name is also defined elsewhere, add --force. {fix}"
    elif any(tie.reason == "unparsed" for tie in plan.ties):
        fix = " ".join([*_without_parser(context, work, request, plan), fix])
    return Refused(output.problem("", detail) | {"fix": fix})


def typed_command(writers: Sequence[str]) -> str:
    return " ".join(["synapse-git commit", *(f"--of {texts.shell(name)}" for name in writers)])


def _without_parser(context: Context, work: Work, request: Request, plan: Plan) -> Iterator[str]:
    """The ways to part changes that touch. A command is offered only if its own plan has no obstacle."""
    is_agent = bool(work_access.acting_agent(context))
    scope = _typed_scope(context, work, request)
    if first := _commit_of_earlier(work, request, plan):
        if is_agent and not isinstance(work, TurnWork):
            yield f"The earlier writer or the user can commit first: `{first} -m TEXT{scope}`."
        else:
            yield f"The earlier changes can be committed first: `{first} -m TEXT{scope}`."
    if undo := _undo_of_later(work, request):
        yield f"The later changes can be undone: `{undo}{scope}`."
    if all(tie.reason in DOUBTS for tie in plan.ties):
        yield "If each change can stand alone, add --force and check the commit."


def _commit_of_earlier(work: Work, request: Request, plan: Plan) -> str:
    """The command that commits what the request is tied to; '' if that would be refused too."""
    others = names_of(plan.others)
    numbers = sorted(filter(None, map(turn_number, others)))
    if numbers and isinstance(work, TurnWork):
        numbers = [number for number in numbers if number < max(work.numbers)]
        others = [name for name in others if turn_number(name) in numbers]
        command = " ".join([typed_command(request.writers), *(f"--turn {number}" for number in numbers)])
    else:
        work = _without_turns(work)
        command = typed_command(others)
    first = commit_plan.plan(work, Request(others, request.pathspecs))
    return command if first.parts and not first.ties else ""


def _undo_of_later(work: Work, request: Request) -> str:
    """The command that undoes the requested changes; '' if no single one does."""
    from synapse_git.changes.undo import planning as undo_plan
    from synapse_git.changes.undo import request as undo_request  # slow to load

    numbers = list(work.numbers) if isinstance(work, TurnWork) else [0]
    if len(request.writers) > 1 or len(numbers) > 1:
        return ""
    undo = undo_request.Request(request.writers[0], pathspecs=list(request.pathspecs), turn=numbers[0])
    if undo_plan.plan(_without_turns(work), undo).obstacles:
        return ""
    if undo.turn:
        return f"synapse-git undo {texts.shell(undo.writer)} --turn {undo.turn}"
    return f"synapse-git undo {texts.shell(undo.writer)}"


def _without_turns(work: Work) -> Work:
    return Work(work.store, work.worktree, work.tree)


def _typed_scope(context: Context, work: Work, request: Request) -> str:
    """The end of a command that acts on the same checkout and paths as the refused one."""
    scope = ""
    if context.directory_option or work_access.is_elsewhere(context, work):
        scope += f" -C {work_access.typed_path(work.tree.root)}"
    if request.pathspecs:
        scope += " -- " + " ".join(texts.shell(f":/{path}") for path in request.pathspecs)
    return scope


def _for_turns(work: Work, request: Request, plan: Plan) -> str:
    needed = [name for name in commit_plan.with_all_needed(work, request, plan) if name not in request.writers]
    numbers = sorted(map(turn_number, needed))
    if not all(numbers):
        return "Commit those first, or name only the other files"
    options = " ".join(f"--turn {number}" for number in numbers)
    return f"Add {options} to commit them together, or name only the other files"


def _for_person(work: Work, request: Request, plan: Plan) -> str:
    together = typed_command(commit_plan.with_all_needed(work, request, plan))
    if _can_go_first(work, plan):
        return f"Commit those first, or all together: {together}"
    return f"Name only the other files, or commit all together: {together}"


def _for_agent(context: Context, work: Work, request: Request, plan: Plan, agent: str) -> str:
    states = agent_states.read(context.hub)
    if fix := _for_joined_files(context, work, request, plan, agent):
        return fix
    idle = [name for name in names_of(plan.others) if states.of(name).state in ("idle", "ended")]
    if not idle and _can_go_first(work, plan):
        return f"Wait until those are committed, or commit your other files: {_OTHER_FILES}"
    together = typed_command(commit_plan.with_all_needed(work, request, plan))
    why = f"{idle[0]} is idle. " if idle else ""
    return f"{why}Commit your other files: {_OTHER_FILES}. The user can commit all together: {together}"


def _for_joined_files(context: Context, work: Work, request: Request, plan: Plan, agent: str) -> str:
    """Where the agent and another have rewritten each other's lines, either may commit both. '' elsewhere."""
    joined = moves.joined_files(work.lines(), by(*request.writers))
    if not any(tie.path in joined and matches(tie.path, request.pathspecs) for tie in plan.ties):
        return ""
    partners = names_of(NOBODY.union(*joined.values()))
    if YOU in partners:
        return ""
    paths = " ".join(work_access.typed_path(work.tree.full(path)) for path in sorted(joined))
    together = f"{typed_command([agent, *partners])} -m TEXT -- {paths}"
    states = agent_states.read(context.hub)
    if working := [name for name in partners if states.of(name).state == "working"]:
        whom = " and ".join(map(texts.said, working))
        return f"Commit your other files: {_OTHER_FILES}. Once {whom} is idle, commit both: {together}"
    return f"Commit both together, and then the rest of yours: {together}"


def _can_go_first(work: Work, plan: Plan) -> bool:
    return not commit_plan.plan(work, Request(names_of(plan.others))).ties
