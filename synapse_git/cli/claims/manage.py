"""What to do with claims that you have: release, renew, handoff, update, checkpoint, heartbeat."""

from __future__ import annotations

import json
import os
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any

import click

from synapse_git.agents import agent_names
from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import EXIT_REFUSED, CheckoutError, Refused, UsageError
from synapse_git.cli.common import legacy, other_hosts, output, path_display
from synapse_git.cli.common.command import command, complete_files, duration, epoch_option, path, task_option, text
from synapse_git.cli.common.context import Context
from synapse_git.cli.common.output import Claim, refused
from synapse_git.cli.common.own_claims import claim_on, claims_here, not_yours, own_claim
from synapse_git.client import hub_client
from synapse_git.client.claiming import folded, paths_of
from synapse_git.client.hub_client import Answer

# ---- release ----


@command()
@click.argument("names", nargs=-1, metavar="[PATH or TASK…]", type=path, shell_complete=complete_files)
@task_option
@epoch_option
@click.option("--all", "everything", is_flag=True, help="Release all your claims in this worktree.")
@click.option("--force", is_flag=True, help="Take somebody else's claim away. They are told, and it is recorded.")
@click.option("--reason", metavar="TEXT", type=text, help="The reason for --force.")
def release(
    context: Context,
    names: tuple[str, ...],
    task: str | None,
    epoch: int | None,
    everything: bool,
    force: bool,
    reason: str | None,
) -> int:
    """Release your claims.

    Name paths or tasks. Tasks can be released from anywhere, even if their worktree is gone.

    \b
      synapse-git release                 # your only claim in this worktree
      synapse-git release src/api/app.py  # one path; the rest stays yours
      synapse-git release login           # all of a task
      synapse-git release --all           # all you claimed in this worktree; outside of any checkout, everywhere
    """
    if force != bool(reason):
        raise UsageError("--force and --reason TEXT go together: whoever loses the claim is told why")
    if sum(map(bool, (names, task, everything))) > 1 or (everything and (force or epoch is not None)):
        raise UsageError("give only one of: paths and tasks, -t TASK, --all")
    if everything:
        return _release_each(context, [(one, []) for one in claims_here(context)])
    if names and not force:
        parts = _named(context, names)
        if len(parts) > 1:
            return _release_each(context, parts)
        ((claim, kept),) = parts
    else:
        task = task or " ".join(names)
        if force and not task:
            raise UsageError("--force needs a path or a task")
        claim, kept = _to_release(context, task, force), []
    reply = _release(context, claim, kept, epoch, reason)
    context.answer(reply.body, _released(claim, kept))
    if reply.document.get("status") == "revoked" and not context.json:
        left = texts.span(reply.document["lease_expires_at"] - reply.document["now"])
        output.message(f"note: others can have it once its holder's machine has heard of this, in {left} at most")
    return 0


def _to_release(context: Context, task: str, force: bool) -> Claim:
    """The claim to release. Of a task that is not known here, the hub that grants elsewhere may know more."""
    try:
        if not force:
            return own_claim(context, task or "")
        if found := claim_on(context, task) or other_hosts.claim_elsewhere(context, task) or _claim_at(context, task):
            return found
        raise refused("NOT_HELD", f"nobody holds task {task}", "See: synapse-git status")
    except Refused as refusal:
        here = context.checkout_if_any
        if refusal.reason != "NOT_HELD" or not task or here is None or not here.owned_elsewhere():
            raise
        return {"task_id": task, "namespace": here.namespace()}


def _claim_at(context: Context, name: str) -> Claim | None:
    """Whoever's claim covers the path ``name``: in this worktree, else in the whole project, on any machine."""
    if not (here := context.checkout_if_any):
        return None
    try:
        path, tree, namespace = here.locate(name, context.directory), here.tree(), here.namespace()
    except CheckoutError:
        return None
    known = hub_client.claims(context.hub)
    for claim in known:
        if tree and claim["worktree"] == tree and any(repo_paths.covers(held, path) for held in paths_of(claim)):
            return claim
    if here.owned_elsewhere():
        known += hub_client.judge(context.hub, context.agent, namespace, "", [path]).document["conflicts"]
    for claim in known:
        is_shared = (claim["namespace"], claim["worktree"]) == (namespace, "")
        if is_shared and any(repo_paths.covers(folded(held), folded(path)) for held in paths_of(claim)):
            return claim
    return None


def _named(context: Context, names: Sequence[str]) -> list[tuple[Claim, list[str]]]:
    """The claims that ``names`` mean, by path or task, each with the paths that it keeps.

    Raises:
        UsageError: one is neither, or lies inside of a directory that was claimed as a whole.
        Refused: NOT_HELD, NOT_OWNER.
    """
    mine, found, released = claims_here(context), dict[str, Claim](), list[str]()
    for name in names:
        located = None
        with suppress(CheckoutError):  # it may be a task's name, typed anywhere
            located = context.checkout.locate(name, context.directory)
        if located is not None and any(repo_paths.covers(located, held) for one in mine for held in paths_of(one)):
            released.append(located)
        elif claim := claim_on(context, name, context.agent):
            found[claim["task_id"]] = claim
        else:
            raise _not_releasable(context, name, located, mine)
    parts = [(claim, list[str]()) for claim in found.values()]
    for one in mine:
        kept = [held for held in paths_of(one) if not any(repo_paths.covers(path, held) for path in released)]
        if len(kept) < len(paths_of(one)) and one["task_id"] not in found:
            parts.append((one, kept))
    return parts


def _not_releasable(context: Context, name: str, located: str | None, mine: Sequence[Claim]) -> Exception:
    here = context.checkout_if_any
    if here and located is not None:
        outside = [(one, outer) for one in mine for outer in paths_of(one) if repo_paths.covers(outer, located)]
        if outside:
            one, outer = outside[0]
            typed, whole = f"release -t {texts.shell(one['task_id'])}", "the whole worktree"
            if outer := path_display.spelling().of(outer):
                near = os.path.relpath(f"{here.outer.root}/{outer}", os.path.realpath(context.directory))
                typed, whole = f"release {texts.shell_path(near)}", repo_paths.show(outer)
            what = f"you claimed {whole}, and {name} is only a part of it"
            return UsageError(f"{what}. Release all of it: {context.typed(typed)}")
        if os.path.lexists(os.path.join(context.directory, name)):
            verdict = hub_client.judge(context.hub, context.agent, here.namespace(), here.tree(), [located]).document
            if others := verdict["conflicts"]:
                fix = f"Ask for it: synapse-git send --to {texts.shell(others[0]['owner'])} TEXT"
                return refused("NOT_OWNER", f"{name} is claimed by {others[0]['owner']}, not by you", fix, others)
            return refused("NOT_HELD", f"{name} is not claimed", "To list the claims: synapse-git status")
    if claim_on(context, name):
        return not_yours(context, name)
    return UsageError(f"`release` takes a path or a task; {name!r} is neither. See: synapse-git status")


def _release(
    context: Context, claim: Claim, kept: Sequence[str], epoch: int | None = None, reason: str | None = None
) -> Answer:
    body = {"task_id": claim["task_id"], "namespace": claim["namespace"], "agent": context.agent}
    if kept:  # and nobody may have changed the claim since
        body |= {"paths": [*map(repo_paths.to_wire, kept)], "epoch": claim["epoch"]}
        return context.command("/v2/claim", body)
    if epoch is not None:
        body["epoch"] = epoch
    if reason:
        body |= {"force": True, "reason_text": reason}
    return context.command("/v2/release", body)


def _release_each(context: Context, parts: Sequence[tuple[Claim, list[str]]]) -> int:
    """One that is refused holds up no other."""
    released: list[dict[str, Any]] = []
    failures: list[Refused] = []
    for claim, kept in parts:
        try:
            released.append(_release(context, claim, kept).document)
            if not context.json:
                output.result(_released(claim, kept))
        except Refused as refusal:
            failures.append(refusal)
    if context.json:
        output.structure({"released": released, "refused": [each.problem for each in failures]})
        return EXIT_REFUSED if failures else 0
    if not parts:
        output.result(f"{context.agent} has claimed nothing here")
    for each in failures:
        output.error(each, json=False)
    return EXIT_REFUSED if failures else 0


def _released(claim: Claim, kept: Sequence[str]) -> str:
    if not kept:
        what = output.paths(claim) if "paths" in claim else "it"
        return f"released {what} ({texts.task(claim['task_id'])})"
    spelling = path_display.spelling(claim["worktree"])
    gone = spelling.all(held for held in paths_of(claim) if held not in kept)
    return f"released {output.listed(gone)} ({texts.task(claim['task_id'])} keeps {output.listed(spelling.all(kept))})"


# ---- the other verbs ----


def _change(context: Context, task: str | None, epoch: int | None, route: str, fields: Mapping[str, object]) -> Answer:
    claim = own_claim(context, task or "")
    body = {"task_id": claim["task_id"], "namespace": claim["namespace"], "agent": context.agent}
    return context.command(route, {**body, **fields} | ({} if epoch is None else {"epoch": epoch}))


def _tell(context: Context, reply: Answer, sentence: str) -> None:
    """The claim as it is now, as JSON or as ``sentence`` with its members filled in."""
    now = reply.document
    words = {**now, "paths": output.paths(now), "until": output.until(now, now["now"])}
    context.answer(reply.body, sentence.format_map(words))


@command()
@task_option
@epoch_option
@click.option("--ttl", metavar="TIME", type=duration, help="From now: seconds, or 90m, 2h, 1d. [default: as before]")
def renew(context: Context, task: str | None, epoch: int | None, ttl: float | None) -> None:
    """Extend a claim.

    Edits and commits extend it automatically, so you need this only for long work without either. The paths stay
    the same.
    """
    reply = _change(context, task, epoch, "/v2/claim", {"ttl_s": ttl} if ttl else {})
    _tell(context, reply, "renewed task {task_id} ({paths}) until {until}")


@command()
@click.argument("to", metavar="AGENT", type=text)
@task_option
@epoch_option
def handoff(context: Context, to: str, task: str | None, epoch: int | None) -> None:
    """Give a claim to another agent.

    Its paths, status and checkpoint move with it, and nobody can claim them in between.
    """
    reply = _change(context, task, epoch, "/v2/handoff", {"to": agent_names.checked(to, "AGENT", context.env)})
    _tell(context, reply, "task {task_id} ({paths}) is {owner}'s now, until {until}")
    if not context.json:
        output.warn_unknown(reply.headers, to)


@command()
@task_option
@epoch_option
@click.option("--status", metavar="TEXT", type=text, help="The task's status, in a word or two.")
@click.option("--note", metavar="TEXT", type=text, help="What it is for.")
@click.option("--expected-version", metavar="N", type=click.IntRange(0), help="Only if the version is still N.")
def update(context: Context, task: str | None, epoch: int | None, **given: Any) -> None:
    """Set a task's status or note.

    Others see it in `status` and in refusals. Each change increments the task's version, so --expected-version can
    detect concurrent updates.

    \b
      synapse-git update --status review                              # your only claim in this worktree
      synapse-git update -t login --note 'tests are missing'          # this one
      synapse-git update -t login --status done --expected-version 3  # only if nobody changed it since
    """
    fields = {name: value for name, value in given.items() if value is not None}
    if fields.keys() <= {"expected_version"}:
        raise UsageError("say what to change: --status TEXT or --note TEXT")
    reply = _change(context, task, epoch, "/v2/task_update", fields)
    _tell(context, reply, "task {task_id} is {status}, version {version}")


@command()
@task_option
@epoch_option
@click.option("--data", metavar="JSON", type=text, help="What to save.")
@click.option("--show", is_flag=True, help="Print what is saved.")
@legacy.checkpoint_file_option
def checkpoint(
    context: Context, task: str | None, epoch: int | None, data: str | None, show: bool, file: str | None
) -> None:
    """Save a note for whoever takes this over.

    It is any JSON value. Whoever claims the task next gets it, even after the claim expired. Releasing the task
    deletes it.

    \b
      synapse-git checkpoint --data '{"next": "tests"}'  # for your only claim in this worktree
      synapse-git checkpoint -t login --show             # what is saved
    """
    if sum(map(bool, (data, file, show))) != 1:
        raise UsageError("say what to save, with --data JSON, or see what is saved: --show")
    if show:
        output.structure(own_claim(context, task or "")["checkpoint"])
        return
    try:
        value = json.loads(legacy.checkpoint_file(context, file) if file else data or "")
    except (ValueError, RecursionError) as error:
        raise UsageError(
            f"{texts.said(file or '--data')} is not JSON: {error}. Put plain text in double quotes"
        ) from None
    reply = _change(context, task, epoch, "/v2/checkpoint", {"data": value})
    _tell(context, reply, "saved for whoever claims task {task_id} next")


@command()
def heartbeat(context: Context) -> None:
    """Extend all your claims.

    Unlike renew it changes no epoch, so it never gets in the way of another process of yours.
    """
    reply = context.command("/v2/heartbeat", {"agent": context.agent})
    found, now = reply.document["claims"], reply.document["now"]
    lines = [
        f"{texts.task(one['task_id']).removeprefix('task ')}: {output.paths(one)} until {output.until(one, now)}"
        for one in found
    ]
    context.answer(reply.body, "\n".join(lines) or f"{context.agent} has claimed nothing")
