"""Work out what ``git push`` would send to one branch of a remote, without using the network.

The answer follows from the command's refspecs and from settings such as ``push.default``.
"""

from collections.abc import Iterator, Mapping
from typing import NamedTuple

from synapse_git.repo import checkout, git, git_config, remotes
from synapse_hub.shell.model.effects import Pushes

HEADS = "refs/heads/"
_ALL_BRANCHES = f"{HEADS}*:{HEADS}*"
_TO_UPSTREAM = ("upstream", "tracking")


class RemoteUpdate(NamedTuple):
    """A change that sets a remote's branch to the revision ``source``, or deletes the branch if ``source`` is ''."""

    source: str
    forced: bool


class PushSettings:
    """Git's settings for a push from the checkout at ``root``. Methods may raise `CheckoutError`.

    Args:
        current: the branch that is checked out, or '' if there is none.
        overrides: the settings that the command line changes. A value of None unsets the key.
    """

    def __init__(self, root: str, current: str, overrides: Mapping[str, str | None]) -> None:
        self._root = root
        self._current = current
        self._values: dict[str, list[str]] = {}
        for entry in git_config.cached(checkout.at(root)).entries:
            self._values.setdefault(entry.key.lower(), []).append(entry.value)
        for key, override in overrides.items():
            self._values[key.lower()] = [override] if override else []

    def default_remote(self) -> str:
        for key in (f"branch.{self._current}.pushremote", "remote.pushdefault", f"branch.{self._current}.remote"):
            if remote := self._last(key):
                return remote
        return remotes.primary(self._root)

    def updates(self, push: Pushes, remote: str, branch: str) -> Iterator[RemoteUpdate]:
        """Yield the changes that ``push`` makes to ``branch`` on ``remote``."""
        ref = HEADS + branch
        mirrors = push.mirrors or self._last(f"remote.{remote}.mirror") == "true"
        refspecs = [self._completed(refspec, remote) for refspec in push.refspecs]
        refspecs = refspecs or self._defaults(remote, mirrors=mirrors)
        if f"^{ref}" in refspecs:
            return
        for refspec in refspecs:
            forced = push.forced or mirrors or refspec.startswith("+")
            source, destination = self._sides(refspec)
            if destination in (branch, f"heads/{branch}", ref):
                yield RemoteUpdate(source, forced)
            elif matched := _mapped(ref, destination, source):
                is_pruned = (push.prunes or mirrors) and not git.commit_id(self._root, matched)
                yield RemoteUpdate("" if is_pruned else matched, forced)

    def sources(self, push: Pushes, remote: str) -> list[str]:
        """Return the local revisions that ``push`` sends to ``remote``. A wildcard stands for the current branch."""
        refspecs = push.refspecs or self._defaults(remote, mirrors=push.mirrors)
        sources = [self._sides(refspec)[0] for refspec in refspecs if not refspec.startswith("^")]
        return ["HEAD" if source == f"{HEADS}*" else source for source in sources if source]

    def _defaults(self, remote: str, *, mirrors: bool) -> list[str]:
        """Return the refspecs that Git uses when the command gives none."""
        if configured := self._all(f"remote.{remote}.push"):
            return configured
        mode = self._last("push.default")
        if mirrors or mode == "matching":
            return [_ALL_BRANCHES]
        if mode == "nothing":
            return []
        if mode not in _TO_UPSTREAM:
            return ["HEAD"]
        if remote != self._last(f"branch.{self._current}.remote"):
            return []
        return ["HEAD:" + self._last(f"branch.{self._current}.merge")]

    def _completed(self, refspec: str, remote: str) -> str:
        """Return ``refspec``, adding the destination from Git's settings if it names only a source branch."""
        if ":" in refspec or refspec.startswith(("+", "^")) or refspec in ("HEAD", "@"):
            return refspec
        branch = refspec.removeprefix(HEADS)
        for configured in self._all(f"remote.{remote}.push"):
            source, _, pattern = configured.removeprefix("+").partition(":")
            if destination := _mapped(HEADS + branch, source, pattern):
                return f"{refspec}:{destination}"
        upstream = self._last(f"branch.{branch}.merge")
        if upstream and self._last("push.default") in _TO_UPSTREAM:
            return f"{refspec}:{upstream}"
        return refspec

    def _sides(self, refspec: str) -> tuple[str, str]:
        """Split ``refspec`` into its source and its destination."""
        refspec = refspec.removeprefix("+")
        source, colon, destination = (_ALL_BRANCHES if refspec == ":" else refspec).partition(":")
        if source in ("HEAD", "@") and self._current:
            source = HEADS + self._current
        return source, destination if colon else source

    def _all(self, key: str) -> list[str]:
        return self._values.get(key.lower(), [])

    def _last(self, key: str) -> str:
        values = self._all(key)
        return values[-1] if values else ""


def _mapped(ref: str, side: str, other_side: str) -> str:
    """Map ``ref`` from one side of a refspec to the other. Return '' if it does not match ``side``.

    >>> _mapped("refs/heads/cart", "refs/heads/*", "refs/heads/ana/*")
    'refs/heads/ana/cart'
    """
    prefix, star, suffix = side.partition("*")
    if not star:
        return other_side if ref == side else ""
    if ref.startswith(prefix) and ref.endswith(suffix):
        return other_side.replace("*", ref.removeprefix(prefix).removesuffix(suffix))
    return ""
