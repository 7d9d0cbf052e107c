"""What the other machines of a team have claimed."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from synapse_git.base import texts
from synapse_git.cli.common import output
from synapse_git.cli.common.context import Context
from synapse_git.cli.common.output import Claim
from synapse_git.client import hub_client


def other_machines(context: Context) -> list[dict[str, Any]]:
    """Each other hub as ``{host, url, standing, heard_at, age_s, detail, claims}``, with what it said its agents have.

    Whoever grants there may have gone on since.
    """
    reply = context.query("/v2/team").document
    found = []
    for peer in reply["peers"]:
        claims = hub_client.claims(context.hub, "/v2/observed", peer=peer["id"], limit="1000") if peer["claims"] else []
        found.append(
            {"host": peer["id"], "age_s": peer["heard_at"] and max(reply["now"] - peer["heard_at"], 0.0)}
            | {name: peer[name] for name in ("url", "standing", "heard_at", "detail", "connected")}
            | {"claims": [one for one in claims if one["host"] != reply["id"]]}
        )
    return found


def claim_elsewhere(context: Context, task: str) -> Claim | None:
    """The claim on ``task`` that an agent of another machine has, as far as its hub told."""
    told = [one for machine in other_machines(context) for one in machine["claims"] if one["task_id"] == task]
    here = context.checkout_if_any
    near = [one for one in told if here and one["namespace"] == here.namespace()] or told
    return near[-1] if near else None


def show_other_machines(found: Sequence[Mapping[str, Any]], now: float) -> None:
    """For people: what their agents have, then how fresh that is."""
    told = {(one["namespace"], one["task_id"]): one for machine in found for one in machine["claims"]}
    output.result("")
    if told:
        output.claims_table([*told.values()], lambda one: f"on {one['host']}", now)
    elif found:
        output.result("nothing is claimed on other machines, as far as they told")
    else:
        output.result("this machine is in no team: synapse-git team init NAMESPACE, or synapse-git team join URL")
    for machine in found:
        output.result(f"{machine['host']} {reachability(machine, now)}")


def reachability(peer: Mapping[str, Any], now: float) -> str:
    ago = f"last heard {texts.span(now - peer['heard_at'])} ago" if peer["heard_at"] else "never heard"
    match peer["standing"]:
        case "following":
            return f"can be reached, {ago}"
        case "silent":
            connected = "is connected" if peer["connected"] else "is not connected"
            return f"{connected}, and tells what its agents claim only when they ask, since it listens nowhere"
        case "starting":
            return "is being asked"
    return f"cannot be reached ({peer['detail']}), {ago}"
