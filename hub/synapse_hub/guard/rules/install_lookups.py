"""Ask the user before an agent's ``synapse-git install`` lets the hub run a repository's Git filters.

The hub (our background server) runs outside the agent's sandbox, and an agent can add a filter or a merge driver to the
repository's settings. So the hub "withholds" such drivers, which means that it does not run them, until it trusts the
repository.
"""

import os
from collections.abc import Iterator

from synapse_git.agents.consent import ApprovalItem
from synapse_git.base import layout, repo_paths, texts
from synapse_git.repo import trusted_repositories, withheld_drivers
from synapse_hub.guard.rules.model.facts import Question


def turned_on(directory: str) -> Iterator[Question]:
    """Yield a question if the repository around ``directory`` has a withheld driver. Raises: CheckoutError.

    Without a question there is no approval, so `install` then leaves the repository untrusted.
    """
    if not directory:
        return
    root = layout.root_around(os.path.realpath(directory))
    if not root:
        return
    withheld = withheld_drivers.find(root, os.environ)
    if not withheld:
        return
    commands = ", ".join(texts.safe(f"{section} ({command})", most=None) for section, command in withheld.items())
    question = (
        f"synapse-git install would let the hub run the Git filters and merge drivers of {repo_paths.show(root)}, "
        f"outside any sandbox: {commands}."
    )
    common_dir = layout.common_dir(layout.git_dir_of(root))
    yield Question(ApprovalItem(question, root=root, ids=(trusted_repositories.approval_id(common_dir),)))
