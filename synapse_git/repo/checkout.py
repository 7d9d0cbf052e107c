"""A real checkout: where Git keeps what belongs to it, what its paths are called, and which project it is of."""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from typing import NamedTuple

from synapse_git.base import files, hub_process, layout, repo_paths, texts
from synapse_git.base.errors import CheckoutError
from synapse_git.base.layout import is_ours as is_ours
from synapse_git.base.layout import root_around as root_around
from synapse_git.repo import checkout_ids, git, git_config, refs
from synapse_git.repo.settings import NAMESPACE, boolean

_LONGEST = 8192
_MAX_CONFIG_BYTES = 65_536
_LANDING = "synapse.land."
_BARE = re.compile(rb"(?im)^\s*bare\s*=\s*true\s*$")

_FindId = Callable[[str, str], str]


class Project(NamedTuple):
    """A namespace that hubs share. ``owner``: the hub that grants in it, '' for the user's own.

    ``exclusion``: ``repository`` or ``worktree``; ``remotes``: the URLs by which its repositories are known.
    """

    namespace: str
    owner: str
    exclusion: str
    remotes: tuple[str, ...]


def read_projects(state: str) -> list[Project]:
    """What the user's hub wrote down in its state directory. The hub, which remembers better, has the last word."""
    try:
        lines = files.read(hub_process.namespaces_file(state), 1 << 20).decode().split("\n")
    except (OSError, UnicodeDecodeError):
        return []
    rows = [line.split("\t") for line in lines]
    return [Project(row[0], row[1], row[2], tuple(row[3:])) for row in rows if len(row) > 2]


def write_projects(state: str, projects: Iterable[Project]) -> None:
    """Raises: OSError."""
    lines = ["\t".join((*one[:3], *one.remotes)) + "\n" for one in projects]
    files.write(hub_process.namespaces_file(state), "".join(lines).encode(), 0o600)


def canonical(url: str) -> str:
    """One spelling for the ways to one repository: ``git@host:a/b.git`` and ``https://host/a/b`` are ``host/a/b``."""
    text = url.strip().rstrip("/").removesuffix(".git").removeprefix("file://")
    by_url = re.fullmatch(r"\w+://(?:[^/@]*@)?(\[.*?\]|[^:/]*)(?::\d*)?/+(.*)", text)
    # Without a scheme, ``host:path`` is by ssh and anything else is a directory.
    found = by_url or re.fullmatch(r"(?:[^/@]*@)?(\[.*?\]|[^:/]+):/*(.*)", text)
    return f"{found[1].strip('[]').lower()}/{found[2]}" if found else text


def at(root: str, env: Mapping[str, str] | None = None) -> str:
    """The git dir of the checkout at ``root``, absolute. ``env``: what Git hands to the hook that it started there."""
    given = (env or {}).get("GIT_DIR")
    return os.path.normpath(os.path.join(root, given)) if given else layout.git_dir_of(root)


def shared(git_dir: str, env: Mapping[str, str] | None = None) -> str:
    """What the worktrees of its repository share."""
    given = (env or {}).get("GIT_COMMON_DIR")
    return os.path.normpath(os.path.join(git_dir, given)) if given else refs.common_dir(git_dir)


def all_git_dirs(common_dir: str) -> list[str]:
    """The git dirs of a repository: of its main checkout, and of all linked ones."""
    linked = common_dir + "/worktrees"
    names = sorted(os.listdir(linked)) if os.path.isdir(linked) else []
    return [common_dir, *(f"{linked}/{name}" for name in names)]


def linked(git_dir: str) -> str:
    """The top directory of the linked worktree that ``git_dir`` is of. Raises: OSError, where it is of none."""
    dot_git = os.fsdecode(files.read(git_dir + "/gitdir", _LONGEST).rstrip(b"\r\n"))
    if not os.path.isabs(dot_git):  # worktree.useRelativePaths
        dot_git = os.path.normpath(os.path.join(os.path.realpath(git_dir), dot_git))
    return os.path.dirname(dot_git)


def is_linked_worktree(root: str) -> bool:
    """Is ``root`` the top directory of a worktree that `git worktree add` has made? False for ''."""
    if not root or root_around(root) != root:
        return False
    git_dir = at(root)
    return git_dir != shared(git_dir)


def lock_reason(git_dir: str) -> str:
    """Return the reason with which a linked worktree is locked; '' if it has no lock, or no reason was given."""
    try:
        return os.fsdecode(files.read(git_dir + "/locked", _LONGEST)).strip()
    except OSError:
        return ""


def branch(git_dir: str) -> str:
    """The branch as valid text, for display; '' for a detached HEAD, or if Git fails. To decide, use `refs.branch`."""
    try:
        return os.fsencode(refs.branch(git_dir)).decode("utf-8", "replace")
    except CheckoutError:
        return ""


class Checkout:
    """One real checkout.

    ``root``: its top directory; ``git_dir``, ``common_dir``: absolute; ``prefix``: where ``root`` lies in the tree
    that its paths belong to ('' or ``lib``); ``outer``: the checkout that tree is of (itself unless a submodule);
    ``settings``: Git's configuration of ``outer``, lower-case keys, as far as it concerns us. A submodule
    has its own for landing.
    """

    __slots__ = ("_known_ids", "common_dir", "git_dir", "outer", "prefix", "root", "settings")

    def __init__(self, root: str, git_dir: str, common_dir: str, settings: dict[str, str]) -> None:
        self.root = root
        self.git_dir = git_dir
        self.common_dir = common_dir
        self.settings = settings
        self.prefix = repo_paths.ROOT
        self.outer = self
        self._known_ids: dict[str, str] | None = None

    def cache_ids(self) -> None:
        """Read `tree` and `namespace` only until they exist. For an object that lives no longer than one request."""
        self._known_ids = {}

    def inside(self, superproject: Checkout) -> None:
        """Mark this checkout as a submodule of ``superproject``."""
        inner = os.path.relpath(os.path.realpath(self.root), os.path.realpath(superproject.root))
        self.prefix = _join(superproject.prefix, _as_git(inner))
        self.outer = superproject.outer
        self.take_outer_settings(self.settings)

    def take_outer_settings(self, own: Mapping[str, str]) -> None:
        """Give a submodule the settings of ``outer``, except those for landing, which come from ``own``."""
        self.settings = {key: value for key, value in own.items() if key.startswith(_LANDING)}
        for key, value in self.outer.settings.items():
            if not key.startswith(_LANDING):
                self.settings[key] = value

    def tree(self, *, create: bool = False) -> str:
        """``wt:<id>``, or '' where no claim was ever made. ``create``: make the id (never in a query)."""
        return self._id("tree", self._read_tree, create=create)

    def namespace(self, *, create: bool = False) -> str:
        """The project that tasks belong to: configured, or told by a remote, else ``local:<repository id>``, else ''.

        Raises: CheckoutError, where the remotes belong to several.
        """
        return self.settings.get(NAMESPACE.key) or self._id("namespace", self._read_namespace, create=create)

    def _id(self, name: str, read: Callable[[_FindId], str], *, create: bool) -> str:
        known = {} if self._known_ids is None else self._known_ids
        if create or not known.get(name):
            known[name] = read(checkout_ids.ensure if create else checkout_ids.lookup)
        return known[name]

    def _read_tree(self, find: _FindId) -> str:
        identity = find(self.outer.git_dir, "worktree")
        return "wt:" + identity if identity else ""

    def _read_namespace(self, find: _FindId) -> str:
        if shared := self.project():
            return shared.namespace
        identity = find(self.outer.common_dir, "repository")
        return "local:" + identity if identity else ""

    def project(self) -> Project | None:
        """The shared namespace that this repository belongs to, None if there is none. Raises as `namespace`."""
        bound = checkout_ids.read(self.outer.common_dir)
        known = read_projects((bound and bound.state) or hub_process.state_dir(os.environ))
        if configured := self.settings.get(NAMESPACE.key):
            return next((one for one in known if one.namespace == configured), None)
        urls = set(map(canonical, self.remotes())) if known else set()
        found = [one for one in known if not urls.isdisjoint(map(canonical, one.remotes))]
        if len(found) > 1:
            names = " and ".join(one.namespace for one in found)
            choices = [f"git config synapse.namespace {texts.shell(one.namespace)}" for one in found]
            raise CheckoutError(f"the remotes of {self.root} belong to {names}. Choose one: {' or '.join(choices)}")
        return found[0] if found else None

    def remotes(self) -> list[str]:
        """The URLs of the repository's remotes."""
        return [url for key, url in self.settings.items() if key.startswith("remote.")]

    def shares(self) -> bool:
        """Do claims exclude each other across all worktrees and hosts of the repository? Raises as `namespace`."""
        found = self.project()
        return found is not None and found.exclusion == "repository"

    def owned_elsewhere(self) -> bool:
        """Does a hub on another machine grant in the namespace? Raises as `namespace`."""
        found = self.project()
        return found is not None and found.owner != ""

    def spell(self, path: str) -> str:
        """A path relative to ``root``, as Git names it, in the form that this tree's claims are compared in."""
        return self.fold(_join(self.prefix, path))

    def fold(self, path: str) -> str:
        return repo_paths.fold(path, case=self._is("core.ignorecase"), compose=self.composes())

    def guarded(self, hook: str = "prepare-commit-msg") -> bool:
        """Does Git find our hook here, by default the one that every commit passes? `doctor` proves it."""
        hooks = self.settings.get("core.hookspath") or self.common_dir + "/hooks"
        return is_ours(os.path.join(self.root, os.path.expanduser(hooks), hook))

    def installed(self) -> bool:
        """Was the guard put in here, wherever Git is led by now, and whoever has displaced some of it?"""
        if is_ours(self.common_dir + "/hooks/pre-applypatch") or self.guarded() or self.guarded("pre-applypatch"):
            return True
        return layout.includes_stand_ins(self.common_dir)

    def displaced(self) -> str:
        """What keeps Git from a guard that was put in here, in words; '' if nothing does, or there is none."""
        hooks = self.settings.get("core.hookspath", "")
        if self.guarded() and self.guarded("pre-push"):
            is_elsewhere = bool(hooks) and layout.stand_ins_owner(hooks) not in ("", os.path.realpath(self.common_dir))
            return "the guard was not reinstalled after this repository was copied or moved" if is_elsewhere else ""
        if not self.installed():
            return ""
        if hooks and not self.guarded("pre-applypatch"):
            return f"core.hooksPath points to {hooks}, which bypasses the guard"
        return "hooks of the guard were displaced here"

    def folds(self) -> bool:
        """Does `fold` change anything in this tree?"""
        return self._is("core.ignorecase") or self.composes()

    def composes(self) -> bool:
        """Does Git compose the accents in names that the file system lists decomposed?"""
        return self._is("core.precomposeunicode")

    def _is(self, key: str) -> bool:
        return bool(boolean(self.settings.get(key, "")))

    def locate(self, given: str, cwd: str) -> str:
        """The path that a person typed in ``cwd``, as this tree calls it.

        A symlink is its own path; a path through a symlinked directory is the place it leads to.

        Raises: CheckoutError, where it lies outside the worktree.
        """
        return self.claimable(self.relative(given, cwd))

    def claimable(self, inner: str) -> str:
        """What claims call a path that is relative to ``root``. Raises: CheckoutError, for one in a git dir."""
        if ".git" in inner.lower().split("/"):
            raise CheckoutError(f"{inner} is internal to Git and cannot be committed: nothing to claim there")
        return self.fold(repo_paths.normalise(_join(self.prefix, inner)))

    def relative(self, given: str, cwd: str) -> str:
        """The same relative to ``root``, as Git names it. Raises as `locate` does."""
        root, full = os.path.realpath(self.root), os.path.join(cwd, given)
        parent, last = os.path.split(full)
        follow = last in ("", ".", "..") or os.path.realpath(full) == root
        inner = os.path.relpath(os.path.realpath(full) if follow else f"{os.path.realpath(parent)}/{last}", root)
        if inner.split("/")[0] == "..":
            raise CheckoutError(f"{given} is outside the worktree {self.root}. Name its worktree: -C DIR")
        return repo_paths.ROOT if inner == "." else _as_git(inner)


def _as_git(path: str) -> str:
    """A path of the operating system as `scope` has Git's: the same bytes, whatever the locale's encoding is."""
    return repo_paths.from_bytes(os.fsencode(path))


def _join(prefix: str, path: str) -> str:
    return f"{prefix}/{path}" if prefix and path else prefix or path


class Directories(NamedTuple):
    """Those of a `Checkout`."""

    root: str
    git_dir: str
    common_dir: str


def find(cwd: str, env: Mapping[str, str]) -> Checkout:
    """The checkout around ``cwd``. Inherited ``GIT_*`` are ignored.

    Raises: CheckoutError, where there is none that has files, or Git will not open it (its own words are given).
    """
    asked = git_config.start(cwd, env)
    try:
        directories = locate(cwd, env)
    except CheckoutError:
        asked.finish()
        raise
    return _placed(Checkout(*directories, git_config.parse(asked.result()).settings), env)


def locate(cwd: str, env: Mapping[str, str]) -> Directories:
    """As `find`, with one Git process: it reads no settings and looks for no superproject. Raises: CheckoutError."""
    clean = git.scrubbed(env)
    ask = ("--show-toplevel", "--git-dir", "--git-common-dir")
    question = git.GitProcess(["-C", cwd, "rev-parse", "--path-format=absolute", *ask], clean, discovers=True)
    status, output, complaint = question.finish()
    if status:
        raise CheckoutError(_unusable(cwd, complaint, clean))
    lines = output.removesuffix(b"\n").split(b"\n")
    if len(lines) != len(ask):  # a newline in a directory's name: one question each
        lines = [git.run(["-C", cwd, "rev-parse", "--path-format=absolute", flag], clean)[:-1] for flag in ask]
    return Directories(*map(os.fsdecode, lines))


def _unusable(cwd: str, complaint: str, env: Mapping[str, str]) -> str:
    if "not a git repository" in complaint:
        return f"{os.path.normpath(cwd)} is not in a Git repository. Run this in one, or name it: synapse-git -C DIR …"
    if "must be run in a work tree" in complaint or "safe.bareRepository" in complaint:
        where, known = os.path.normpath(cwd), [*map(texts.shell, all_of(cwd, env))]
        go = f"Go into a worktree: cd {' or '.join(known[:3])}" if known else "Make a worktree: git worktree add DIR"
        return f"{where} is in a bare repository or a git dir, which has no files to claim. {go}"
    return complaint.removeprefix("fatal: ")


def all_of(cwd: str, env: Mapping[str, str]) -> list[str]:
    """The top directories of all checkouts of the repository around ``cwd`` that are there and have files."""
    listed = git.run(["-C", cwd, "worktree", "list", "--porcelain"], git.scrubbed(env))
    blocks = [block.split(b"\n") for block in listed.split(b"\n\n")]
    found = [os.fsdecode(lines[0].removeprefix(b"worktree ")) for lines in blocks if b"bare" not in lines]
    return [path for path in found if os.path.isdir(path)]


def around_hook(cwd: str, env: Mapping[str, str]) -> Checkout:
    """The checkout whose hook Git started in ``cwd``, read from what Git hands to hooks, without asking again.

    `Checkout.settings` are left empty, for the caller to ask about, unless this is a submodule.
    """
    git_dir = at(cwd, env)
    root = cwd if _is_top(cwd, git_dir, env) else work_tree(git_dir, env)
    if root == git_dir and env.get("GIT_WORK_TREE"):
        root = cwd  # files that no setting of the repository's names
    return _placed(Checkout(root, git_dir, shared(git_dir, env), {}), env)


def _is_top(cwd: str, git_dir: str, env: Mapping[str, str]) -> bool:
    """Is ``cwd`` the top of the checkout of ``git_dir``?

    A commit has its hooks run there, what takes a push in has them in the git dir, and plumbing wherever it is typed.
    """
    if git_dir == os.path.normpath(cwd):
        return False
    if "GIT_DIR" not in env:
        return True
    try:
        return os.path.samefile(at(cwd), git_dir)
    except OSError:
        return False


def beside(here: Checkout, git_dir: str, env: Mapping[str, str]) -> Checkout:
    """The checkout of ``git_dir``, another one of the repository of ``here``, whose settings have been read."""
    there = Checkout(work_tree(git_dir, env), git_dir, here.common_dir, here.settings)
    if here.outer is not here:  # those are its superproject's
        there.settings = git_config.of_git_dir(git_dir, env).settings
    return _placed(there, env)


def _placed(checkout: Checkout, env: Mapping[str, str]) -> Checkout:
    """``checkout``, in the superproject that it is a submodule of, if it is one."""
    if root_around(os.path.dirname(checkout.root)):
        asked = ["-C", checkout.root, "rev-parse", "--show-superproject-working-tree"]
        # Git dies if the directory above is no usable repository. Then this is no submodule.
        if superproject := os.fsdecode(git.run(asked, git.scrubbed(env), ok=(0, 128)).removesuffix(b"\n")):
            checkout.inside(find(superproject, env))
    return checkout


def work_tree(git_dir: str, env: Mapping[str, str]) -> str:
    """The top directory of the checkout that ``git_dir`` belongs to; ``git_dir`` itself where it has no files."""
    try:
        found = linked(git_dir)
    except OSError:
        configured = _configured_work_tree(git_dir, env)
        if configured:
            found = os.path.normpath(os.path.join(git_dir, configured))
        elif os.path.basename(git_dir) == ".git" and not _is_bare(git_dir):
            found = os.path.dirname(git_dir)
        else:
            found = git_dir
    return found if os.path.isdir(found) else git_dir


def _is_bare(git_dir: str) -> bool:
    """Is ``core.bare`` set, as `git clone --bare` writes it? With sparse worktrees, Git moves it to the second file."""
    for name in ("config", "config.worktree"):
        with suppress(OSError):
            if _BARE.search(files.read(f"{git_dir}/{name}", _MAX_CONFIG_BYTES)):
                return True
    return False


def _configured_work_tree(git_dir: str, env: Mapping[str, str]) -> str:
    """The value of ``core.worktree``, '' if it is not set."""
    # Git takes it only from the repository's own files, without includes. Most have no such key.
    with suppress(OSError):
        config = files.read(f"{git_dir}/config", _MAX_CONFIG_BYTES)
        may_set_it = re.search(rb"(?i)worktree\s*=", config) or os.path.lexists(f"{git_dir}/config.worktree")
        if not may_set_it and len(config) < _MAX_CONFIG_BYTES:
            return ""
    output = git.run(["--git-dir", git_dir, "config", "--get", "core.worktree"], git.scrubbed(env), ok=(0, 1))
    return os.fsdecode(output[:-1])
