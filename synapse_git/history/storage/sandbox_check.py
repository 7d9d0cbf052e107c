"""Detect that an agent's sandbox hides the edit history."""

from collections.abc import Mapping

from synapse_git.base import read_access, texts
from synapse_git.base.errors import CheckoutError
from synapse_git.history.storage import location


def check_not_hidden(env: Mapping[str, str], common_dir: str) -> None:
    """Raise CheckoutError if this process runs in a sandbox and cannot see the repository's history.

    A Linux sandbox shows a denied directory as empty and writable. Without this check, the history would seem empty.
    """
    folder = location.folder(env, common_dir)
    if not location.exists(folder) and read_access.ReadAccess(env, common_dir).in_sandbox:
        raise CheckoutError(f"the edit history in {folder} is missing or hidden here. {texts.outside_sandbox()}")
