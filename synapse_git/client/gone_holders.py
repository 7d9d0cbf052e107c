"""Tell a person how to free a claim whose holder may be gone.

`ended_holders` covers the sessions of this machine, whose end we can see. Only a colleague's own machine knows whether
her agent still runs, and a crashed agent answers no message.
"""

from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Any

from synapse_git.agents import agent_names
from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import CheckoutError
from synapse_git.repo.checkout import Checkout
lazy from synapse_git.client import base_versions
lazy from synapse_git.repo import ancestry, file_versions


def advice(conflicts: Iterable[Mapping[str, Any]], here: Checkout | None) -> list[str]:
    """Return a line for each claim whose holder has long been inactive, or may be gone without our knowing.

    That is so on another machine, and for a claim that lasts until a merge, which may never come. An edit's claim ends
    with its agent, but not if the whole machine has stopped. A running command's claim has a short lease.
    """
    lines = []
    for conflict in conflicts:
        # A holder on another machine is named MACHINE/AGENT, and a subagent of this machine SESSION/AGENT.
        first, slash, _ = conflict["owner"].partition("/")
        is_elsewhere = bool(slash) and not agent_names.is_session(first)
        is_lasting = not texts.ends_with_command(conflict)
        may_be_gone = conflict.get("quiet_s") or conflict.get("until_merged") or (is_elsewhere and is_lasting)
        if may_be_gone and not texts.is_forced_away(conflict):
            lines.append(left_over(conflict, here) or texts.takeover(conflict))
    return lines


def left_over(conflict: Mapping[str, Any], here: Checkout | None) -> str:
    """Say why a lockable claim may be left over, and how to end it. Return '' if nothing suggests that."""
    about = conflict.get("lockable")
    if not about or texts.is_forced_away(conflict):
        return ""
    if about["is_only_fetched"]:
        why = "only a remote-tracking branch keeps it. If that is deleted, the holder must run `git fetch --prune`"
    elif here and _has_base_changed(about, conflict["changed"], here):
        why = f"{texts.safe(about['base'])} has changed the file since the holder's last commit"
    else:
        return ""
    return f"The claim may be left over: {why}. {texts.takeover(conflict)}"


def _has_base_changed(about: Mapping[str, Any], paths: Iterable[repo_paths.WirePath], here: Checkout) -> bool:
    """Return true if the base has a version that the holder's branch lacks, as after a merge with corrections."""
    pathspecs = [f":(literal,icase){repo_paths.from_wire(path)}" for path in paths]
    with suppress(CheckoutError):
        base = base_versions.find(here) if about["commits"] else None
        if base and base.remote and base.remote.name == about["base"]:
            # Her branch may not be fetched here. Her hub has last compared it with `base_commit`.
            fork = ancestry.merge_base(here.root, base.ref.commit, about["commits"][0], missing="empty")
            fork = fork or ancestry.merge_base(here.root, base.ref.commit, about["base_commit"])
            return bool(fork and file_versions.changed(here.root, fork, base.ref.commit, *pathspecs))
    return False
