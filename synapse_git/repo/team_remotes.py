"""Find the remotes of a clone that lead to its team's repository, and not to a fork or a mirror.

A team's settings list its "projects": the repositories that it shares, each with the URLs of its remotes. `Mainlines`
knows a clone's remotes, and which of them has the main branch.
"""

import os
from collections.abc import Sequence

from synapse_git.base import texts
from synapse_git.repo import checkout_ids
from synapse_git.repo.checkout import Checkout, canonical
from synapse_git.repo.settings import NAMESPACE, TEAM_STAY
lazy from synapse_git.repo.mainlines import Mainlines


def names(here: Checkout, mainlines: Mainlines) -> list[str]:
    """List the team's remotes, with the main branch's own remote first. Raises: CheckoutError."""
    # A submodule has its superproject's team, but not its remote.
    is_submodule = bool(here.prefix)
    project = None if is_submodule else here.project()
    teams_addresses = addresses(here, project.remotes if project else ())
    remote_of_main = [mainlines.remote_main.remote] if mainlines.remote_main else []
    matching = []
    for name in dict.fromkeys([*remote_of_main, *mainlines.remotes]):
        urls = here.remotes(name)
        if addresses(here, urls) & teams_addresses:
            matching.append(name)
    # None matches if the clone joined by `synapse.namespace`, and knows the remote by another URL such as an ssh alias.
    return matching or remote_of_main


def tell_of_changed_url(here: Checkout) -> list[str]:
    """Return a note for the user if the clone is in its team only by an earlier URL. It is returned only once.

    Raises: CheckoutError.
    """
    project = here.project()
    common_dir = here.outer.common_dir
    earlier_url = checkout_ids.recall_team_url(common_dir)
    has_joined_by_setting = bool(here.settings.get(NAMESPACE.key))
    if has_joined_by_setting:
        return []
    still_has_url = earlier_url in map(canonical, here.remotes())
    if still_has_url or not project:
        return []
    is_first_time = checkout_ids.remember_team_url(common_dir, earlier_url, is_told=True)
    if not is_first_time:
        return []
    shown_url = texts.safe(earlier_url)
    stays = f"this clone stays in the team {project.namespace}, although its remote is no longer {shown_url}"
    return [f"{stays}. If it is another project now: git config {TEAM_STAY.key} false"]


def addresses(here: Checkout, urls: Sequence[str]) -> set[str]:
    """Normalise URLs for comparison. A directory may be named by a relative path, or through a link."""
    as_paths = [os.path.join(here.root, url) for url in urls]
    directories = [os.path.realpath(path) for path in as_paths if os.path.isdir(path)]
    return {canonical(url) for url in (*urls, *directories)}
