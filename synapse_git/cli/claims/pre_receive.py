"""Refuse a push that changes claimed files, as the hook of a Git server (``check --pre-receive``). Start at `check`.

Only long-lived branches such as main are checked, and only against the claims that people or agents took with
``claim``. `recognition` lets the holder's own changes pass.

Git keeps the pushed objects in a quarantine directory until the hook accepts them, and only the hook's environment
variables point there. So this process compares the commits itself, and asks a hub (our background server) only for the
claims.
"""

import os
import re
import sys
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from synapse_git.base import texts
from synapse_git.base.constants import MAX_NAMED_CONFLICTS
from synapse_git.base.errors import EXIT_REFUSED, CheckoutError, UsageError
from synapse_git.claimed_work import recognition
from synapse_git.claimed_work.recognition import Trespass, Update
from synapse_git.cli.common import output
from synapse_git.cli.common.context import Context
from synapse_git.client import hub_client
from synapse_git.repo import ancestry, git, git_config, mainlines, refs, settings
from synapse_git.repo.branch_refs import LOCAL
lazy from synapse_git.client import owner_connection

_INPUT_LINE = re.compile(r"([0-9a-f]{40,64}) ([0-9a-f]{40,64}) (.+)")


def check(context: Context, owner_url: str | None) -> int:
    """Read the hook's input, print any refusal, and return the exit status.

    With ``owner_url``, the claims come from the team's owner (the hub that grants them), and this machine need not be
    in the team.
    """
    # Anybody who may push can push a `refs/replace/` ref, which would make one commit look like another.
    repository = git.Access({**context.env, "LC_ALL": "C", "GIT_NO_REPLACE_OBJECTS": "1"}, ("-C", context.directory))
    git_dir = git.output(repository, "rev-parse", "--path-format=absolute", "--git-common-dir")
    updates = dict(_long_lived_updates(repository, git_dir, os.fsdecode(sys.stdin.buffer.read())))
    # A push that moves no long-lived branch asks no hub.
    if refusal := updates and _refusal(repository, updates, _list_claims(context, git_dir, owner_url)):
        context.answer(refusal, "\n".join(texts.refusal(refusal)))
        return EXIT_REFUSED
    if context.json:
        output.structure(recognition.verdict([]))
    return 0


def _long_lived_updates(repository: git.Access, git_dir: str, hook_input: str) -> Iterator[tuple[str, Update]]:
    """Yield the name and the move of each long-lived branch that the push creates or moves, but does not delete."""
    # Clones take the server's HEAD for their main branch, whatever its name.
    lines, default = mainlines.read(git_dir), refs.branch(git_dir)
    # Git gives the hook at least one line. If there is none, another program has read them, and nothing may pass.
    for line in git.lines(hook_input) or [""]:
        if not (fields := _INPUT_LINE.fullmatch(line)):
            raise UsageError("--pre-receive reads the input of Git's pre-receive hook: lines of OLD-ID NEW-ID REF")
        old, new, ref = fields.groups()
        # A push to a symbolic ref moves the branch that it leads to.
        if ref in lines.refs:
            ref = lines.refs[ref].leads_to or ref
        branch = ref.removeprefix(LOCAL)
        is_long_lived = ref.startswith(LOCAL) and (branch == default or lines.is_long_lived(branch))
        if not (is_long_lived and new.strip("0")):
            continue
        # An old id of all zeros means a new branch. Once it exists, its changes may pass into main as those of a
        # long-lived branch. So check them now, from its merge base with main. Without a merge base, nothing is checked.
        if lines.main and not old.strip("0"):
            old = ancestry.merge_base(repository, lines.main.published.commit, new)
        if old.strip("0"):
            update = Update.of(lines, LOCAL, branch, old, new)
            yield branch, update._replace(main=default) if default in update.branches else update


def _list_claims(context: Context, git_dir: str, owner_url: str | None) -> Mapping[str, Any]:
    """Return the team's claims as a hub's JSON: from the owner at ``owner_url``, or else from this machine's hub.

    If the owner does not answer, this machine's hub gives the last known claims, unless ``synapse.guard.ownerDown`` is
    ``refuse``.
    """
    if owner_url:
        return owner_connection.read_claims(owner_url, context.env)
    values = git_config.cached(git_dir).settings
    if not (namespace := settings.NAMESPACE.get(values)):
        raise CheckoutError("the server's repository names no team. Run in it: git config synapse.namespace NAME")
    machines = "all" if settings.OWNER_DOWN.get(values) == "refuse" else "known"
    # A hub that is started now must not inherit the variables that point Git at the quarantine.
    listing = hub_client.query(git.scrubbed(context.env), "/v2/claims", namespace=namespace, machines=machines).document
    if not listing["is_current"]:
        output.message("warning: the team's owner is away, so this push is checked against the last known claims")
    return listing


def _refusal(repository: git.Access, updates: Mapping[str, Update], listing: Mapping[str, Any]) -> dict[str, Any]:
    """Return the JSON verdict on the first update that a claim refuses. It is empty if all pass."""
    for branch, update in updates.items():
        if found := recognition.trespasses(repository, update, listing["claims"]):
            return recognition.verdict(found) | _explanation(branch, found) | {"now": listing["now"]}
    return {}


def _explanation(branch: str, found: Sequence[Trespass]) -> dict[str, str]:
    paths = sorted({*trespass.paths for trespass in found})[:MAX_NAMED_CONFLICTS]
    release = f"synapse-git release {' '.join(map(texts.shell_path, paths))} --force --reason WHY"
    return {
        "detail": f"push refused: it changes claimed files on {branch}, and not as their holder has",
        "fix": f"Ask the holder. To end the claim anyway, run at the top of a clone that has joined: {release}",
    }
