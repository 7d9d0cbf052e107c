"""Find the remotes of a clone that lead to its team's repository, and not to a fork or a mirror."""

import os
from collections.abc import Sequence

from synapse_git.base import texts
from synapse_git.repo import checkout_ids
from synapse_git.repo.checkout import Checkout, canonical
from synapse_git.repo.settings import NAMESPACE, TEAM_STAY
lazy from synapse_git.repo.mainlines import Mainlines


def names(here: Checkout, lines: Mainlines) -> list[str]:
    """List the team's remotes, with the main branch's own remote first. Raises: CheckoutError."""
    # A submodule has its superproject's team, but not its remote.
    project = None if here.prefix else here.project()
    teams_urls = addresses(here, project.remotes if project else ())
    usual = [lines.remote_main.remote] if lines.remote_main else []
    matching = [name for name in (*usual, *lines.remotes) if addresses(here, here.remotes(name)) & teams_urls]
    # A clone that joined by `synapse.namespace` knows the remote by another URL, such as an ssh alias.
    return [*dict.fromkeys(matching)] or usual


def tell_of_changed_url(here: Checkout) -> list[str]:
    """Return a note for the user if the clone is in its team only by an earlier URL. It is returned only once.

    Raises: CheckoutError.
    """
    project, url = here.project(), checkout_ids.recall_team_url(here.outer.common_dir)
    has_changed = not here.settings.get(NAMESPACE.key) and url not in map(canonical, here.remotes())
    if not (project and has_changed and checkout_ids.remember_team_url(here.outer.common_dir, url, is_told=True)):
        return []
    stays = f"this clone stays in the team {project.namespace}, although its remote is no longer {texts.safe(url)}"
    return [f"{stays}. If it is another project now: git config {TEAM_STAY.key} false"]


def addresses(here: Checkout, urls: Sequence[str]) -> set[str]:
    """Normalise URLs for comparison. A directory may be named by a relative path, or through a link."""
    directories = filter(os.path.isdir, (os.path.join(here.root, url) for url in urls))
    return set(map(canonical, [*urls, *map(os.path.realpath, directories)]))
