"""The installations that a hook can start. A checkout that is mounted into a container has one on each side.

The hook's own variables name the first, and a line ``also …`` each later one. They are part of the hook, and not a file
in our folder of the git dir, because a sandboxed agent may write there.
"""

from __future__ import annotations

import os
import re
import shlex
from collections.abc import Sequence
from typing import NamedTuple

from synapse_git.base import hub_process
from synapse_git.base.errors import CheckoutError
from synapse_git.repo import checkout_ids

_WORD = r"'[^']*'(?:\\''[^']*')*"


class Installation(NamedTuple):
    """The values of the variables with these names in git_hook.sh."""

    hub: str
    python: str
    ask: str
    git: str
    release: str

    @property
    def state(self) -> str:
        return os.path.dirname(self.hub)

    def is_same(self, other: Installation) -> bool:
        """An upgrade, or another Git on PATH, makes no other installation."""
        return (self.hub, self.python, self.ask) == (other.hub, other.python, other.ask)


def parse(hook: bytes) -> list[Installation]:
    """Those in the text of a hook of any release, at least one. What that release did not write is ''."""
    text = os.fsdecode(hook)
    first: dict[str, str] = {}
    for name, word in re.findall(rf"\n(hub|python|ask|launch|git|release)=({_WORD})", text):
        first.setdefault("ask" if name == "launch" else name, shlex.split(word)[0])
    values = [first.get(name, "") for name in Installation._fields]
    later = re.findall(rf"\nalso((?: {_WORD}){{5}})", text)
    return [Installation(*values), *(Installation(*shlex.split(words)) for words in later)]


def preferred(installations: Sequence[Installation]) -> Installation:
    """The one that the hook starts on this side: the best fit, and of equals the latest. As `also` in git_hook.sh."""
    return max(reversed(installations), key=_fit)


def with_own(known: Sequence[Installation], own: Installation, common_dir: str) -> list[Installation]:
    """What a hook is to name: ``own``, and those of ``known`` that belong to other sides.

    The order stays, so that both sides write the same file.
    """
    kept = []
    for one in known:
        if one.is_same(own):
            kept.append(own)
        elif _is_elsewhere(one, own, common_dir):
            kept.append(one)
    if own not in kept or preferred(kept) != own:
        kept = [one for one in kept if one != own]
        kept.append(own)
    return checkout_ids.thinned(kept, lambda one: one.state)


def _fit(installation: Installation) -> tuple[bool, bool]:
    try:
        has_state = os.stat(installation.state).st_uid == os.geteuid()
    except OSError:
        has_state = False
    return has_state, os.access(installation.python, os.X_OK) and os.access(installation.ask, os.R_OK)


def _is_elsewhere(other: Installation, own: Installation, common_dir: str) -> bool:
    """Is it another side's? If not, ``own`` replaces it."""
    if not other.hub:
        return False
    if other.state != own.state:
        return not os.path.exists(other.state)
    # Both sides may have their home at one path. Then the repository knows a hub there that is not ours.
    outermost = re.sub(r"(?<=/\.git)/.*", "", common_dir)  # a submodule is bound through its superproject
    try:
        bindings = checkout_ids.bindings(outermost)
    except CheckoutError:
        return False
    own_id = hub_process.recorded_id(own.state)
    return any(bound.state == own.state and bound.hub_id != own_id for bound in bindings)
