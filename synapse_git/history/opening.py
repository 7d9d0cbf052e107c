"""Open a checkout's edit history outside the hub, and bring it up to date."""

from __future__ import annotations

import os
from collections.abc import Callable, Mapping
from contextlib import suppress
from urllib.parse import quote

from synapse_git.base.errors import CheckoutError, HubUnreachable, Refused
from synapse_git.client import hub_client
from synapse_git.client.caller import Caller
from synapse_git.history.recovery.recover import Archive
from synapse_git.history.storage import legacy_versions, location, moved_repository, quarantine
from synapse_git.history.storage.sandbox_check import check_not_hidden
from synapse_git.history.storage.store import Store
from synapse_git.repo import checkout, checkout_ids
from synapse_git.repo.checkout import Checkout


def open_store(env: Mapping[str, str], here: Checkout) -> Store | None:
    """None if nothing was ever kept of the repository. Raises: CheckoutError."""
    common_dir = os.path.realpath(here.outer.common_dir)
    if here.outer.installed():
        check_not_hidden(env, common_dir)
    kept = here.outer.installed() or location.exists(location.folder(env, common_dir))
    if kept or os.path.isdir(legacy_versions.folder(here.common_dir)) or quarantine.with_content(here.common_dir):
        return moved_repository.open_store(env, common_dir, checkout_ids.lookup(common_dir, "repository"))
    return None


def bring_up_to_date(caller: Caller, archive: Archive, root: str, say: Callable[[str], None]) -> bool:
    """Does a hub record the repository? If none does, the changes are recorded here."""
    with suppress(HubUnreachable, Refused, CheckoutError):
        # For any worktree that it records, the hub syncs the whole repository, a new worktree included.
        present = (one.root for one in archive.store.worktrees() if os.path.lexists(one.root))
        for one in dict.fromkeys([root, *present]):
            answer = hub_client.ask_running(caller.hub, f"/v2/history?root={quote(os.fsencode(one))}")
            if answer is None:
                break
            if answer.document["recording"]:
                return True
    try:
        if archive.store.writable and os.path.lexists(f"{root}/.git"):
            identity = checkout_ids.lookup(checkout.at(root), "worktree")
            archive.store.worktree(root, identity and f"wt:{identity}")
        archive.catch_up()
    except CheckoutError as error:  # what is on record can be read also on a full disk
        say(f"The latest changes could not be recorded: {error}")
    return False
