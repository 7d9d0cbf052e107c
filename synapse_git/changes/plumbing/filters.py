"""Find the files that Git passes through a clean filter, such as LFS, nbstripout or git-crypt."""

import os
from collections.abc import Collection

from synapse_git.changes.plumbing import index
from synapse_git.repo import clean_filters
lazy from synapse_git.repo import git_confinement, withheld_drivers


def with_clean_filter(root: str, paths: Collection[str]) -> set[str]:
    """Return the ``paths`` whose ``filter`` attribute names a configured driver. Raises: CheckoutError."""
    return set().union(*_by_configured_filter(root, paths).values())


def may_lose_content(root: str, paths: Collection[str]) -> set[str]:
    """Return the ``paths`` with a clean filter other than Git LFS, which keeps every byte. Raises: CheckoutError."""
    return {*filtered for driver, filtered in _by_configured_filter(root, paths).items() if driver != "lfs"}


def unconverted(root: str, paths: Collection[str]) -> set[str]:
    """Return the ``paths`` with a clean filter that the hub (our background process) does not run, or cannot run.

    The edit history has these files unfiltered, so their lines cannot be compared with HEAD's. Raises: CheckoutError.
    """
    may_run = git_confinement.may_run_filters(root)
    unconverted_paths: set[str] = set()
    for driver, filtered in _by_configured_filter(root, paths).items():
        is_off = not may_run or f"filter.{driver}" in withheld_drivers.find(root, os.environ)
        if is_off or clean_filters.error_of(root, driver, [*map(index.argument, filtered)], os.environ):
            unconverted_paths.update(filtered)
    return unconverted_paths


def _by_configured_filter(root: str, paths: Collection[str]) -> dict[str, list[str]]:
    by_name = {index.argument(path): path for path in paths}
    groups = clean_filters.by_filter(root, [*by_name])
    groups.pop("unspecified", None)
    drivers = clean_filters.configured(root).intersection(groups) if groups else ()
    return {driver: [by_name[name] for name in groups[driver]] for driver in drivers}
