"""Open a checkout's edit history outside the hub, and bring it up to date."""

import os
from collections.abc import Callable, Mapping
from contextlib import suppress
from urllib.parse import quote

from synapse_git.base.errors import CheckoutError, HubUnreachable, Refused
from synapse_git.client import hub_client
from synapse_git.client.caller import Caller
from synapse_git.history.recovery.recover import Archive
from synapse_git.history.storage import location, migrations, moved_repository
from synapse_git.history.storage.sandbox_check import check_not_hidden
from synapse_git.history.storage.store import Store
from synapse_git.repo import checkout, checkout_ids
from synapse_git.repo.checkout import Checkout


def open_store(env: Mapping[str, str], here: Checkout) -> Store | None:
    """Open the edit history of the checkout's repository. Return None if the repository has never had a history.

    Raises: CheckoutError.
    """
    # A submodule uses the history of its outermost superproject, ``here.outer``. It is "installed" if our Git hooks
    # were set up there.
    common_dir = os.path.realpath(here.outer.common_dir)
    if here.outer.installed():
        check_not_hidden(env, common_dir)
    has_history = here.outer.installed() or location.exists(location.folder(env, common_dir))
    if not (has_history or migrations.remaining_folders(here.common_dir)):
        return None
    store = moved_repository.open_store(env, common_dir, checkout_ids.lookup(common_dir, "repository"))
    if here.common_dir != here.outer.common_dir:
        migrations.import_folders(store, here.common_dir)
    return store


def bring_up_to_date(caller: Caller, archive: Archive, root: str, say: Callable[[str], None]) -> bool:
    """Record the repository's latest changes, and return true if a running hub is recording the repository.

    If no hub is, this process records the changes itself, and reports a failure through ``say``.
    """
    with suppress(HubUnreachable, Refused, CheckoutError):
        # Asking about any worktree that the hub records makes it catch up on the whole repository, including a
        # worktree that it has not seen yet.
        existing_roots = (worktree.root for worktree in archive.store.worktrees() if os.path.lexists(worktree.root))
        for candidate in dict.fromkeys([root, *existing_roots]):
            answer = hub_client.ask_running(caller.hub, f"/v2/history?root={quote(os.fsencode(candidate))}")
            if answer is None:  # no hub is running
                break
            if answer.document["recording"]:
                return True
    try:
        if archive.store.writable and os.path.lexists(f"{root}/.git"):
            # Register this worktree in the store before catching up.
            identity = checkout_ids.lookup(checkout.at(root), "worktree")
            archive.store.worktree(root, identity and f"wt:{identity}")
        archive.catch_up()
    except CheckoutError as error:
        # Go on, because the existing history can still be read when the disk is full.
        say(f"The latest changes could not be recorded: {error}")
    return False
