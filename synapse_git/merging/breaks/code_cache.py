"""Parse versions of a repository's files, and cache the results for each version.

A `Version` is a blob's id or a file in a worktree. It is '' if the file does not exist.
"""

import os
from collections import Counter, defaultdict
from collections.abc import Collection, Mapping, Sequence
from functools import lru_cache

from synapse_git.base import repo_paths
from synapse_git.base.bounded import trim
from synapse_git.languages import parsers
from synapse_git.languages.imports import manifests
from synapse_git.languages.imports.project_files import LANDMARKS
from synapse_git.languages.source import Mention, Source
from synapse_git.languages.symbols import Declarations, Use
from synapse_git.merging import hunks
from synapse_git.merging.breaks import changed_lines, time_limit
from synapse_git.merging.breaks.changed_lines import ChangedLines
from synapse_git.merging.outlines.contents import Contents, Version
from synapse_git.repo import git, text_merges

_MAX_CHANGES = 10_000
_MAX_ANSWERS = 2000
# Syntax trees are large. Each is needed only for a few consecutive look-ups, so few are cached.
_MAX_TREES = 4
_MAX_LISTINGS = 16
_MAX_WORD_SETS = 100


class CodeCache:
    """The cached parse results of one repository. Use it from one thread at a time.

    Methods may raise `CheckoutError`.
    """

    def __init__(self, common_dir: str, contents: Contents) -> None:
        self.contents = contents
        self._common_dir = common_dir
        self._files_with: dict[tuple[str, str, str], Sequence[str]] = {}
        self._source = lru_cache(_MAX_TREES)(self._parse)
        self.changed_lines = lru_cache(_MAX_CHANGES)(self._changed_lines)
        self.declarations = lru_cache(_MAX_ANSWERS)(self._declarations)
        self.uses = lru_cache(_MAX_ANSWERS)(self._uses)
        self.mentions = lru_cache(_MAX_ANSWERS)(self._mentions)
        self.repeated_in_merge = lru_cache(_MAX_ANSWERS)(self._repeated_in_merge)
        self.words = lru_cache(_MAX_WORD_SETS)(self._words)
        self.hunks = lru_cache(_MAX_TREES)(self._hunks)
        self.lines = lru_cache(_MAX_TREES)(self._lines)
        self.landmarks = lru_cache(_MAX_LISTINGS)(self._landmarks)
        self.specifiers = lru_cache(_MAX_ANSWERS)(self._specifiers)

    def text(self, version: Version) -> bytes:
        time_limit.check()
        return self.contents.read(version) or b""

    def files_with(self, commit: str, family: str, names: Collection[str]) -> Mapping[str, Sequence[str]]:
        """Map each name to the files in ``commit`` that contain it as a whole word, in the language ``family``."""
        trim(self._files_with, _MAX_ANSWERS)
        if unknown := [name for name in names if (commit, family, name) not in self._files_with]:
            found = self._grep(commit, family, unknown)
            self._files_with |= {(commit, family, name): [*found.get(name, ())] for name in unknown}
        return {name: self._files_with[commit, family, name] for name in names}

    def _grep(self, commit: str, family: str, names: Sequence[str]) -> Mapping[str, Collection[str]]:
        options = ["--no-color", "--no-line-number", "--no-column", "--no-recurse-submodules", "-a", "-z", "-owF"]
        patterns = [*("-e", name) for name in names]
        files = [f"*{extension}" for extension in parsers.extensions(family)]
        env = {**git.scrubbed(os.environ), "GIT_NO_LAZY_FETCH": "1"}
        command = ["--git-dir", self._common_dir, "grep", "--full-name", *options, *patterns, commit, "--", *files]
        status, printed, errors = git.ask(["-C", self._common_dir, *command], env)
        # If a partial clone lacks a file, Git only prints a warning. Treat that as a failure too.
        if status > 1 or errors:
            raise git.GitFailed(f"git grep failed: {errors}")
        paths_by_name = defaultdict[str, dict[str, None]](dict)
        for line in repo_paths.from_bytes(printed).split(f"{commit}:")[1:]:
            path, _, name = line.removesuffix("\n").partition("\0")
            paths_by_name[name][path] = None
        return paths_by_name

    def _words(self, version: Version) -> frozenset[str]:
        return frozenset(changed_lines.WORD.findall(self.text(version).decode(errors="replace")))

    def _hunks(self, old: Version, new: Version) -> Sequence[hunks.Hunk]:
        return [*hunks.between(self.text(old), self.text(new))]

    def _lines(self, version: Version) -> Sequence[bytes]:
        return self.text(version).replace(b"\r\n", b"\n").split(b"\n")

    def _landmarks(self, commit: str) -> Sequence[str]:
        """Return the paths in ``commit`` that an import can lead to from anywhere, such as ``package.json``."""
        arguments = ["--git-dir", self._common_dir, "ls-tree", "-rz", "--full-tree", "--name-only", commit]
        printed = git.run(["-C", self._common_dir, *arguments], git.scrubbed(os.environ))
        return [path for path in repo_paths.from_bytes(printed).split("\0") if path.endswith(LANDMARKS)]

    def _specifiers(self, path: str, version: Version) -> set[str]:
        """Return the patterns of the imports that the manifest at ``path`` makes possible."""
        return manifests.specifiers(path, self.text(version))

    def _changed_lines(self, family: str, old: Version, new: Version) -> ChangedLines:
        texts = self.text(old), self.text(new)
        if old == new or max(map(len, texts)) > parsers.MAX_PARSED_BYTES:
            return ChangedLines()
        return changed_lines.between(*texts, family)

    def _parse(self, path: str, version: Version) -> Source | None:
        time_limit.check()
        content = self.contents.read(version)
        return None if content is None else parsers.source(path, content)

    def _declarations(self, path: str, version: Version) -> Declarations | None:
        """Return what the file declares, or None if it does not parse. A missing file declares nothing."""
        if not version:
            return Declarations((), frozenset())
        source = self._source(path, version)
        return source.declarations() if source else None

    def _uses(self, path: str, version: Version, names: frozenset[str]) -> Sequence[Use]:
        source = self._source(path, version) if version else None
        return source.uses(names) if source else ()

    def _mentions(self, path: str, version: Version, name: str) -> Sequence[Mention] | None:
        """Return the mentions of ``name`` in the file, or None if the file contains the word but does not parse."""
        if not version:
            return ()
        if (words := self.words(version)) and name not in words:
            return ()
        source = self._source(path, version)
        if source is None or self.declarations(path, version) is None:
            return None
        return [*source.mentions([name])]

    def _repeated_in_merge(self, path: str, base: Version, ours: Version, theirs: Version) -> frozenset[str]:
        """Merge the file with Git, and return each `Definition.identity` that occurs more than once in the result.

        The set is empty if the merge conflicts.
        """
        texts = {"ours": self.text(ours), "base": self.text(base), "theirs": self.text(theirs)}
        if texts["ours"] == texts["theirs"]:
            return frozenset()
        merged = text_merges.clean_merge(**texts)
        declared = None if merged is None else parsers.source(path, merged).declarations()
        counts = Counter(definition.identity for definition in (declared.definitions if declared else ()))
        return frozenset(identity for identity, count in counts.items() if count > 1)
