"""Refuse a push that changes claimed files, as the hook of a Git server (``check --pre-receive``). Start at `check`.

Only long-lived branches such as main are checked, and only against the claims that people or agents took with
``claim``. `recognition` lets the holder's own changes pass.

Git keeps the pushed objects in a quarantine directory until the hook accepts them, and only the hook's environment
variables point there. So this process compares the commits itself, and asks a hub (our background server) only for the
claims.
"""

import io
import os
import re
import sys
from collections.abc import Mapping, Sequence
from contextlib import redirect_stderr, redirect_stdout
from typing import Any, NamedTuple

from synapse_git.base import texts
from synapse_git.base.constants import MAX_NAMED_CONFLICTS
from synapse_git.base.errors import EXIT_REFUSED, CheckoutError, SynapseError, UsageError
from synapse_git.claimed_work import recognition
from synapse_git.claimed_work.recognition import Trespass, Update
from synapse_git.cli.common import output
from synapse_git.cli.common.context import Context
from synapse_git.client import hub_client
from synapse_git.repo import ancestry, commit_lists, git, git_config, mainlines, refs, settings
from synapse_git.repo.branch_refs import LOCAL
from synapse_git.repo.mainlines import Mainlines
lazy from synapse_git.client import owner_connection

_INPUT_LINE = re.compile(r"[0-9a-f]{40,64} [0-9a-f]{40,64} .+")


class _PushedRef(NamedTuple):
    """A line of the hook's input. ``old`` is all zeros for a new ref, and ``new`` for a deleted one."""

    old: str
    new: str
    ref: str


def check(context: Context, owner_url: str | None) -> int:
    """Read the hook's input, print any refusal, and return the exit status.

    With ``owner_url``, the claims come from the team's owner (the hub that grants them), and this machine need not be
    in the team.
    """
    is_on_gitlab = "GL_REPOSITORY" in context.env
    if context.json or not is_on_gitlab:
        return _check_push(context, owner_url)
    # When GitLab's own merge is refused, its page shows only the lines with a prefix. It also drops standard output if
    # there is any error output.
    printed = io.StringIO()
    with redirect_stdout(printed), redirect_stderr(printed):
        try:
            status = _check_push(context, owner_url)
        except SynapseError as error:
            output.error(error, json=False)
            status = error.exit_status
    for line in git.lines(printed.getvalue()):
        output.message(f"GL-HOOK-ERR: {line}" if status else line)
    return status


def _check_push(context: Context, owner_url: str | None) -> int:
    # Anybody who may push can push a `refs/replace/` ref, which would make one commit look like another.
    repository = git.Access({**context.env, "LC_ALL": "C", "GIT_NO_REPLACE_OBJECTS": "1"}, ("-C", context.directory))
    git_dir = git.output(repository, "rev-parse", "--path-format=absolute", "--git-common-dir")
    hook_input = os.fsdecode(sys.stdin.buffer.read())
    updates = _long_lived_updates(repository, git_dir, hook_input)
    # A push that moves no long-lived branch asks no hub.
    if updates:
        listing = _list_claims(context, git_dir, owner_url)
        if refusal := _first_refusal(repository, updates, listing):
            context.answer(refusal, "\n".join(texts.refusal(refusal)))
            return EXIT_REFUSED
    if context.json:
        output.structure(recognition.verdict([]))
    return 0


def _long_lived_updates(repository: git.Access, git_dir: str, hook_input: str) -> dict[str, Update]:
    """Return the update of each long-lived branch that the push creates or moves, by the branch's name."""
    branches = mainlines.read(git_dir)
    # Clones take the branch of the server's HEAD for their main branch, whatever its name.
    default_branch = refs.branch(git_dir)
    updates = {}
    for pushed in _parse(hook_input):
        ref = _resolve_symbolic(branches, pushed.ref)
        if not ref.startswith(LOCAL) or _is_null(pushed.new):
            continue
        branch = ref.removeprefix(LOCAL)
        if branch != default_branch and not branches.is_long_lived(branch):
            continue
        _require_readable(repository, pushed.new)
        if start := _start_of_change(repository, branches, pushed):
            update = Update.of(branches, LOCAL, branch, start, pushed.new)
            if default_branch in update.branches:
                update = update._replace(main=default_branch)
            updates[branch] = update
    return updates


def _parse(hook_input: str) -> list[_PushedRef]:
    """Split the hook's input into its lines and fields. Raises: UsageError."""
    lines = git.lines(hook_input)
    # Git gives the hook at least one line. If there is none, another program has read them, and nothing may pass.
    if not lines or not all(map(_INPUT_LINE.fullmatch, lines)):
        raise UsageError("--pre-receive reads the input of Git's pre-receive hook: lines of OLD-ID NEW-ID REF")
    return [_PushedRef(*line.split(" ", 2)) for line in lines]


def _resolve_symbolic(branches: Mainlines, ref: str) -> str:
    """Return the ref that a push to ``ref`` moves: the target of a symbolic ref, or else ``ref`` itself."""
    existing = branches.refs.get(ref)
    if existing and existing.leads_to:
        return existing.leads_to
    return ref


def _require_readable(repository: git.Access, commit: str) -> None:
    """Raise `CheckoutError` if Git cannot find the pushed ``commit``, as when the hook hides the quarantine."""
    if commit_lists.is_empty(repository, commit, missing="skip"):
        raise CheckoutError(
            f"push refused: the server's hook cannot read the commit {commit[:12]}. The hook must keep Git's variables "
            "GIT_OBJECT_DIRECTORY and GIT_ALTERNATE_OBJECT_DIRECTORIES. Have the server's administrator run it "
            "without sudo or env -i"
        )


def _start_of_change(repository: git.Access, branches: Mainlines, pushed: _PushedRef) -> str:
    """Return the commit with which to compare the pushed commit, or '' if there is none, and nothing is checked."""
    if not _is_null(pushed.old):
        return pushed.old
    # The push creates a long-lived branch. From then on, `recognition` would let that branch's changes into main. So
    # check them now, from the branch's merge base with main.
    if branches.main:
        return ancestry.merge_base(repository, branches.main.published.commit, pushed.new)
    return ""


def _is_null(object_id: str) -> bool:
    return not object_id.strip("0")


def _list_claims(context: Context, git_dir: str, owner_url: str | None) -> Mapping[str, Any]:
    """Return the team's claims as a hub's JSON: from the owner at ``owner_url``, or else from this machine's hub."""
    if owner_url:
        return owner_connection.read_claims(owner_url, context.env) | {"is_current": True}
    values = git_config.cached(git_dir).settings
    if not (namespace := settings.NAMESPACE.get(values)):
        raise CheckoutError("the server's repository names no team. Run in it: git config synapse.namespace NAME")
    # With `all`, the request fails if the owner does not answer. With `known`, it gives the last known claims.
    machines = "all" if settings.OWNER_DOWN.get(values) == "refuse" else "known"
    # A hub that is started now must not inherit the variables that point Git at the quarantine.
    env_without_git = git.scrubbed(context.env)
    listing = hub_client.query(env_without_git, "/v2/claims", namespace=namespace, machines=machines).document
    if not listing["is_current"]:
        output.message("warning: the team's owner is away, so this push is checked against the last known claims")
    return listing


def _first_refusal(
    repository: git.Access, updates: Mapping[str, Update], listing: Mapping[str, Any]
) -> dict[str, Any] | None:
    """Return the JSON verdict on the first update that a claim in ``listing`` refuses, or None if all pass."""
    for branch, update in updates.items():
        if found := recognition.trespasses(repository, update, listing["claims"]):
            return recognition.verdict(found) | _explanation(branch, found, listing) | {"now": listing["now"]}
    return None


def _explanation(branch: str, found: Sequence[Trespass], listing: Mapping[str, Any]) -> dict[str, str]:
    paths = sorted({*trespass.paths for trespass in found})[:MAX_NAMED_CONFLICTS]
    release = f"synapse-git release {' '.join(map(texts.shell_path, paths))} --force --reason WHY"
    # Only the team's owner can end a claim.
    when = "anyway" if listing["is_current"] else "once the team's owner is back"
    fix = f"Ask the holder. To end the claim {when}, run at the top of a clone that has joined: {release}"
    if all(texts.is_forced_away(trespass.claim) for trespass in found):
        fix = "The claim is already released by force. Push again when it has ended"
    return {"detail": f"push refused: it changes claimed files on {branch}, and not as their holder has", "fix": fix}
