"""Track the installations of synapse-git that one hook file can start.

A checkout that is mounted into a container is used from two "sides", the host and the container. Each side has its own
installation, but both run the same hook file. The hook's variables name the first installation, and a line ``also …``
names each later one. The list is in the hook itself, and not in our folder of the git dir, because a sandboxed agent
may write to that folder.
"""

import os
import re
import shlex
from collections.abc import Sequence
from typing import NamedTuple

from synapse_git.base import files, hub_process
from synapse_git.base.errors import CheckoutError
from synapse_git.repo import checkout_ids

_WORD = r"'[^']*'(?:\\''[^']*')*"


class Installation(NamedTuple):
    """One installation, as the values of the variables with these names in git_hook.sh.

    Attributes:
        hub: the directory in which the hub, our background server, listens for hooks.
        ask: the argument that tells ``python`` what to run if the hub does not answer.
    """

    hub: str
    python: str
    ask: str
    git: str
    release: str

    @property
    def state(self) -> str:
        """The hub's state directory."""
        return os.path.dirname(self.hub)

    def is_same(self, other: Installation) -> bool:
        """Return true if both are the same installation, perhaps after an upgrade or with another Git on PATH."""
        return (self.hub, self.python) == (other.hub, other.python)


def parse(hook: bytes) -> list[Installation]:
    """Return the installations in the text of a hook from any release. There is always at least one.

    A field that the hook's release did not write is ''.
    """
    text = os.fsdecode(hook)
    first: dict[str, str] = {}
    for name, word in re.findall(rf"\n(hub|python|ask|launch|git|release)=({_WORD})", text):
        first.setdefault("ask" if name == "launch" else name, shlex.split(word)[0])
    values = [first.get(name, "") for name in Installation._fields]
    later = re.findall(rf"\nalso((?: {_WORD}){{5}})", text)
    return [Installation(*values), *(Installation(*shlex.split(words)) for words in later)]


def preferred(installations: Sequence[Installation]) -> Installation:
    """Return the installation that the hook starts on this side. `also` in git_hook.sh makes the same choice.

    The best `_fit` wins. Among equals, the last one wins.
    """
    return max(reversed(installations), key=_fit)


def with_own(known: Sequence[Installation], own: Installation, common_dir: str) -> list[Installation]:
    """Return the installations that a hook should name: ``own``, and those in ``known`` that belong to other sides.

    Their order is kept, so that both sides write the same file.
    """
    kept = []
    for installation in known:
        if installation.is_same(own):
            kept.append(own)
        elif _is_elsewhere(installation, own, common_dir):
            kept.append(installation)
    if own not in kept or preferred(kept) != own:
        kept = [installation for installation in kept if installation != own]
        kept.append(own)
    # The list grows whenever a container is rebuilt. `thinned` drops an old entry if the list is too long.
    return checkout_ids.thinned(kept, lambda installation: installation.state)


def _fit(installation: Installation) -> tuple[bool, bool, bool]:
    """Rank an installation: first by whether this user owns its state directory, then by whether it can be run.

    Both sides may have a Python at one path, such as /usr/local/bin. Our command beside it shows that it has our code.
    """
    status = files.stat_or_none(installation.state)
    has_state = status is not None and status.st_uid == os.geteuid()
    command = f"{os.path.dirname(installation.python)}/synapse-git"
    return has_state, os.access(installation.python, os.X_OK), os.access(command, os.X_OK)


def _is_elsewhere(other: Installation, own: Installation, common_dir: str) -> bool:
    """Return true if ``other`` belongs to another side. If it does not, ``own`` replaces it."""
    if not other.hub:
        return False
    if other.state != own.state:
        return not os.path.exists(other.state)
    # Both sides may have the same home directory, such as /home/ana. In that case, the repository is also bound to a
    # hub that has the same state directory as ours, but another id. For a submodule, the superproject has the bindings.
    outermost = re.sub(r"(?<=/\.git)/.*", "", common_dir)
    try:
        bindings = checkout_ids.bindings(outermost)
    except CheckoutError:
        return False
    own_id = hub_process.recorded_id(own.state)
    return any(bound.state == own.state and bound.hub_id != own_id for bound in bindings)
