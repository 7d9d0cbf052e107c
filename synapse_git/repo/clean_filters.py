"""Find the clean filters that Git cannot run in an environment, as when its PATH lacks git-lfs."""

import os
from collections.abc import Mapping, Sequence
from itertools import batched

from synapse_git.repo import git

_MAX_ARGUMENTS = 500
_MAX_SAMPLES = 50
_MAX_ATTEMPTS = 2


def by_filter(root: str, names: Sequence[str]) -> dict[str, list[str]]:
    """Group files by their ``filter`` attribute, as `git check-attr` prints it. Raises: CheckoutError."""
    groups: dict[str, list[str]] = {}
    for batch in batched(names, _MAX_ARGUMENTS, strict=False):
        fields = git.output(root, "check-attr", "-z", "filter", "--", *batch).split("\0")
        for name, driver in zip(batch, fields[2::3], strict=True):
            groups.setdefault(driver, []).append(name)
    return groups


def configured(root: str) -> set[str]:
    """Return the names of the filters that have a ``clean`` or ``process`` command. Raises: CheckoutError."""
    keys = git.output(root, "config", "--name-only", "--get-regexp", r"^filter\..*\.(clean|process)$", ok=(0, 1))
    return {key.removeprefix("filter.").rpartition(".")[0] for key in keys.splitlines()}


def failing(root: str, env: Mapping[str, str]) -> dict[str, str]:
    """Try each filter that applies to a file in the checkout, and return the errors by filter.

    Raises: CheckoutError.
    """
    drivers = configured(root)
    if not drivers:
        return {}
    with_filter = ":(exclude,attr:!filter)"
    listed = git.output(root, "ls-files", "-z", "--cached", "--others", "--exclude-standard", "--", with_filter)
    errors = {}
    for driver, names in by_filter(root, listed.split("\0")[:-1]).items():
        if driver in drivers and (error := error_of(root, driver, names, env)):
            errors[driver] = error
    return errors


def error_of(root: str, driver: str, names: Sequence[str], env: Mapping[str, str]) -> str:
    """Try the filter ``driver`` on the smallest few of the files ``names``.

    Return '' if it works on one of them, and otherwise the first line of the error.
    """
    paths = [f"{root}/{name}" for name in names[:_MAX_SAMPLES]]
    samples = sorted(filter(os.path.isfile, paths), key=os.path.getsize)
    options = ["-C", root, "-c", f"filter.{driver}.required=true", "-c", "core.safecrlf=false"]
    error = ""
    for path in samples[:_MAX_ATTEMPTS]:
        status, _, errors = git.ask([*options, "hash-object", "--", os.path.relpath(path, root)], git.scrubbed(env))
        if not status:
            return ""
        error = errors.partition("\n")[0] or f"exit status {status}"
    return error
