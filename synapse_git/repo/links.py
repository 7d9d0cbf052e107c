"""Find the files that symbolic links lead to. Whoever claims a link means the file that an edit of it would change."""

import os
from collections.abc import Iterable
from contextlib import suppress

from synapse_git.base.errors import CheckoutError
from synapse_git.repo.checkout import Checkout


def targets(here: Checkout, paths: Iterable[str], cwd: str) -> list[str]:
    """Return where the links among ``paths`` lead, in the form that claims use. ``paths`` were entered in ``cwd``.

    A target that cannot be claimed, such as one outside the worktree, is left out.
    """
    found = []
    for given in paths:
        full_path = os.path.join(cwd, given)
        if os.path.islink(full_path):
            # A link in a submodule may lead into the superproject (`outer`).
            with suppress(CheckoutError):
                found.append(here.outer.locate(os.path.realpath(full_path), cwd))
    return found
