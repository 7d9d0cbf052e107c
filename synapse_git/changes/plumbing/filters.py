"""Which files Git passes through a clean filter, such as LFS, nbstripout or git-crypt. No filter is run."""

from __future__ import annotations

from collections.abc import Collection

from synapse_git.changes.plumbing import index
from synapse_git.repo import git, git_confinement


def with_clean_filter(root: str, paths: Collection[str]) -> set[str]:
    """Those of ``paths`` whose ``filter`` attribute names a driver that is configured. Raises: CheckoutError."""
    drivers: dict[str, str] = {}
    for batch in index.batches(paths):
        fields = git.output(root, "check-attr", "-z", "filter", "--", *map(index.argument, batch)).split("\0")
        drivers |= {path: driver for path, driver in zip(batch, fields[2::3], strict=True) if driver != "unspecified"}
    if not drivers:
        return set()
    keys = git.output(root, "config", "--name-only", "--get-regexp", r"^filter\..*\.(clean|process)$", ok=(0, 1))
    configured = {key.removeprefix("filter.").rpartition(".")[0] for key in keys.splitlines()}
    return {path for path, driver in drivers.items() if driver in configured}


def unconverted(root: str, paths: Collection[str]) -> set[str]:
    """Those of ``paths`` that have a filter which the hub does not run.

    Their recorded lines cannot be compared with HEAD's. Raises: CheckoutError.
    """
    return set() if git_confinement.runs_filters(root) else with_clean_filter(root, paths)
