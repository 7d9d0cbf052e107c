"""Restore the real letter case of paths, for display.

With core.ignorecase, claims and events store paths "folded" to lower case, so ``README.md`` becomes ``readme.md``. JSON
answers keep the folded form. Texts for users and agents should show the real spelling. We look it up in the worktree,
or in HEAD if the file was deleted.
"""

import os
import re
from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Any

from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import CheckoutError
from synapse_git.repo import checkout, git
from synapse_git.repo.checkout import Checkout

# Finds the paths in a notice. A path is a word with a dot or slash inside, or the last word of a list of paths (before
# ", which " or " in /"). Names of tasks and agents (after "-t ", "--to " or "task ") are skipped.
_PATH_IN_NOTICE = re.compile(
    r"""(?<![^\s('])(?<!-t\ )(?<!--to\ )(?<!task\ )
    (?: [^\s,()']*[./][^\s,()']*[^\s,()'.:] | [^\s,()']+(?=,\ which\ |\ in\ /) )""",
    re.VERBOSE,
)


class Spelling:
    """A lookup of the real spelling of paths in one checkout and its submodules.

    If ``here`` is None, all paths are left as they are.
    """

    def __init__(self, here: Checkout | None) -> None:
        # Paths in claims are relative to the outermost superproject (`outer`). `_here` is None if no path is folded.
        self._here = here.outer if here and here.folds() else None
        self._root = self._here.root if self._here else ""
        self._hints: dict[str, str] = {}
        # Maps a directory to its modification time, and to its entries' real names by their folded names.
        self._listings: dict[str, tuple[int, dict[str, str]]] = {}
        # Maps a directory to the real names of its entries in HEAD, by their folded names.
        self._committed: dict[str, dict[str, str]] = {}

    @property
    def folds(self) -> bool:
        return self._here is not None

    def add_hints(self, paths: Iterable[str]) -> None:
        """Add the real spellings of paths, to be used if the files exist neither on disk nor in HEAD."""
        self._hints |= self._by_folded(*repo_paths.upwards(path) for path in paths)

    @classmethod
    def at(cls, root: str, env: Mapping[str, str]) -> Spelling:
        """Create a lookup for the checkout at ``root``. If that checkout is gone, paths are left as they are."""
        with suppress(CheckoutError):
            if root and os.path.isdir(root):
                return cls(checkout.find(root, env))
        return cls(None)

    def of(self, path: str) -> str:
        """Return the real spelling of ``path``, which is relative to the root. Unknown parts stay as they are."""
        # A path that is not in folded form already has its real spelling.
        if self._here is None or not path or self._here.fold(path) != path:
            return path
        spelled = ""
        exists = True
        # For `a/b/c`, visit `a`, `a/b` and `a/b/c`. The slice drops the root, which is ''.
        for folded in reversed([*repo_paths.upwards(path)][:-1]):
            name = os.path.basename(folded)
            real_name = (self._on_disk(spelled).get(name) or self._in_head(spelled).get(name)) if exists else None
            exists = real_name is not None
            spelled = os.path.join(spelled, real_name or os.path.basename(self._hints.get(folded, name)))
        return spelled

    def all(self, paths: Iterable[repo_paths.WirePath]) -> list[str]:
        return [self.of(repo_paths.from_wire(path)) for path in paths]

    def problem(self, problem: Mapping[str, Any]) -> dict[str, Any]:
        """Return a copy of a problem document (the hub's JSON error) with its paths restored, for `texts.refusal`."""
        spelled = dict(problem)
        conflicts = problem.get("conflicts") or ()
        if conflicts and self._here:
            spelled["conflicts"] = [
                # Of each conflicting claim, "changed" lists the requested paths that the claim blocks.
                conflict | {key: self.all(conflict[key]) for key in ("paths", "changed") if conflict.get(key)}
                for conflict in conflicts
            ]
        if problem.get("unclaimed") and self._here:
            spelled["unclaimed"] = self.all(problem["unclaimed"])
        # The hub's sentences name the first refused path, either at their start or at their end.
        refused_paths = conflicts[0].get("changed") if conflicts else problem.get("unclaimed")
        if refused_paths and "detail" in problem:
            folded = repo_paths.from_wire(refused_paths[0])
            real = self.of(folded)
            if problem["detail"].startswith(repo_paths.show(folded) + " "):
                spelled["detail"] = repo_paths.show(real) + problem["detail"].removeprefix(repo_paths.show(folded))
            elif problem["detail"].endswith(" " + repo_paths.show(folded)):
                spelled["detail"] = problem["detail"].removesuffix(repo_paths.show(folded)) + repo_paths.show(real)
            if problem.get("fix", "").endswith(" " + texts.shell_path(folded)):
                spelled["fix"] = problem["fix"].removesuffix(texts.shell_path(folded)) + texts.shell_path(real)
        return spelled

    def notice(self, text: str) -> str:
        """Restore the paths in the text of a notice from the hub. Only letter case changes."""
        return _PATH_IN_NOTICE.sub(lambda found: self._in_notice(found[0]), text) if self._here else text

    def _in_notice(self, word: str) -> str:
        return word if word.startswith(("/", "..")) else self.of(word)

    def _on_disk(self, directory: str) -> dict[str, str]:
        full = os.fsencode(self._root) + b"/" + repo_paths.to_bytes(directory)
        try:
            changed_at = os.stat(full).st_mtime_ns
            if directory not in self._listings or self._listings[directory][0] != changed_at:
                self._listings[directory] = changed_at, self._by_folded(map(repo_paths.from_bytes, os.listdir(full)))
                self._committed.pop(directory, None)
        except OSError, ValueError:
            return {}
        return self._listings[directory][1]

    def _in_head(self, directory: str) -> dict[str, str]:
        if directory not in self._committed:
            self._committed[directory] = {}
            # HEAD may not have the directory. Ignore the error: showing a path in lower case is better than failing.
            with suppress(CheckoutError, ValueError):
                tree = "HEAD:" + os.fsdecode(repo_paths.to_bytes(directory))
                env = git.scrubbed(os.environ) | {"GIT_NO_LAZY_FETCH": "1"}
                listed = git.run(["-C", self._root, "ls-tree", "-z", "--name-only", tree], env)
                self._committed[directory] = self._by_folded(repo_paths.from_bytes(listed).split("\0"))
        return self._committed[directory]

    def _by_folded(self, names: Iterable[str]) -> dict[str, str]:
        """Map the folded form of each name to its real spelling."""
        if self._here is None:
            return {}
        spelled = (repo_paths.fold(name, case=False, compose=self._here.composes()) for name in names)
        return {self._here.fold(name): name for name in spelled}
