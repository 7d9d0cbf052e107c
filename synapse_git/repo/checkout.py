"""Find a Git checkout, its git dirs, its settings and its project. Start reading at `Checkout` and `find`.

Agents reserve files with "claims", which the hub (our background server) grants. A claim belongs to a project, which is
identified by a "namespace". It names its worktree by a "tree" id, and its files by paths in a normalised form. This
module provides all three. The "guard" is our set of Git hooks.
"""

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
from synapse_git.repo.git_config import Config
from synapse_git.repo.settings import NAMESPACE, TEAM_STAY, boolean

_MAX_RECORD_BYTES = 8192
_MAX_CONFIG_BYTES = 65_536
_LAND_SETTINGS_PREFIX = "synapse.land."
_BARE = re.compile(rb"(?im)^\s*bare\s*=\s*true\s*$")

_FindId = Callable[[str, str], str]


class Project(NamedTuple):
    """A project that the hubs of a team share.

    Attributes:
        owner: the hub that grants the project's claims, or '' if that is the user's own hub.
        exclusion: where a claim applies: in the whole ``repository``, or only in its ``worktree``.
        remotes: the remote URLs by which the project's repositories are recognised.
    """

    namespace: str
    owner: str
    exclusion: str
    remotes: tuple[str, ...]


def read_projects(state: str) -> list[Project]:
    """Return the projects that the user's hub has listed in its state directory.

    The file is only a copy. If it differs from the hub's own state, the hub is right.
    """
    try:
        lines = files.read(hub_process.namespaces_file(state), 1 << 20).decode().split("\n")
    except OSError, UnicodeDecodeError:
        return []
    rows = [line.split("\t") for line in lines]
    return [Project(row[0], row[1], row[2], tuple(row[3:])) for row in rows if len(row) > 2]


def write_projects(state: str, projects: Iterable[Project]) -> None:
    """Write the list that `read_projects` reads. Raises: OSError."""
    lines = ["\t".join((*one[:3], *one.remotes)) + "\n" for one in projects]
    files.write(hub_process.namespaces_file(state), "".join(lines).encode(), 0o600)


def canonical(url: str) -> str:
    """Normalise a remote's URL, so that different URLs of the same repository compare equal.

    >>> canonical("git@host:a/b.git"), canonical("https://host/a/b")
    ('host/a/b', 'host/a/b')
    """
    text = url.strip().rstrip("/").removesuffix(".git").removeprefix("file://")
    by_url = re.fullmatch(r"\w+://(?:[^/@]*@)?(\[.*?\]|[^:/]*)(?::\d*)?/+(.*)", text)
    # Without a scheme, ``host:path`` is an ssh address, and anything else is a directory.
    found = by_url or re.fullmatch(r"(?:[^/@]*@)?(\[.*?\]|[^:/]+):/*(.*)", text)
    return f"{found[1].strip('[]').lower()}/{found[2]}" if found else text


def at(root: str, env: Mapping[str, str] | None = None) -> str:
    """Return the absolute git dir of the checkout at ``root``. In a Git hook, pass its environment as ``env``."""
    given = (env or {}).get("GIT_DIR")
    return os.path.normpath(os.path.join(root, given)) if given else layout.git_dir_of(root)


def shared(git_dir: str, env: Mapping[str, str] | None = None) -> str:
    """Return the common dir: the git dir that all worktrees of the repository share."""
    given = (env or {}).get("GIT_COMMON_DIR")
    return os.path.normpath(os.path.join(git_dir, given)) if given else refs.common_dir(git_dir)


def all_git_dirs(common_dir: str) -> list[str]:
    """Return the git dirs of the repository's main checkout and of all its linked worktrees."""
    linked = common_dir + "/worktrees"
    names = sorted(os.listdir(linked)) if os.path.isdir(linked) else []
    return [common_dir, *(f"{linked}/{name}" for name in names)]


def linked(git_dir: str) -> str:
    """Return the root of the linked worktree that ``git_dir`` belongs to. Raises: OSError, if there is none."""
    dot_git = os.fsdecode(files.read(git_dir + "/gitdir", _MAX_RECORD_BYTES).rstrip(b"\r\n"))
    if not os.path.isabs(dot_git):  # worktree.useRelativePaths
        dot_git = os.path.normpath(os.path.join(os.path.realpath(git_dir), dot_git))
    return os.path.dirname(dot_git)


def linked_roots(common_dir: str) -> dict[str, str]:
    """Map the git dir of each linked worktree to its root. Skip a worktree that is being added or removed."""
    roots = {}
    for git_dir in all_git_dirs(common_dir)[1:]:
        with suppress(OSError):
            roots[git_dir] = linked(git_dir)
    return roots


def is_linked_worktree(root: str) -> bool:
    """Return true if ``root`` is the root of a worktree that `git worktree add` has made. False for ''."""
    if not root or root_around(root) != root:
        return False
    git_dir = at(root)
    return git_dir != shared(git_dir)


def lock_reason(git_dir: str) -> str:
    """Return the reason with which a linked worktree is locked; '' if it has no lock, or no reason was given."""
    return os.fsdecode(files.read_or_empty(git_dir + "/locked", _MAX_RECORD_BYTES)).strip()


def branch(git_dir: str) -> str:
    """Return the branch's name as valid UTF-8, for display, or '' for a detached HEAD or if Git fails.

    Code that makes decisions should use `refs.branch` instead.
    """
    try:
        return os.fsencode(refs.branch(git_dir)).decode("utf-8", "replace")
    except CheckoutError:
        return ""


class Checkout:
    """A Git checkout on disk: a main worktree, a linked worktree or a submodule.

    Attributes:
        root: the top directory.
        git_dir: the absolute path of the checkout's own git dir.
        common_dir: the absolute path of the git dir that all worktrees share.
        outer: for a submodule, the outermost superproject. Otherwise the checkout itself. Paths in claims are relative
            to the root of ``outer``.
        prefix: the path of ``root`` within ``outer``, such as ``lib`` for a submodule. Otherwise ''.
        settings: the part of Git's configuration of ``outer`` that concerns us, with lower-case keys. A submodule keeps
            its own ``synapse.land.*`` settings.
        config: the checkout's whole configuration when `find` read it, or None. It is never updated.
    """

    __slots__ = ("_known_ids", "common_dir", "config", "git_dir", "outer", "prefix", "root", "settings")

    def __init__(
        self, root: str, git_dir: str, common_dir: str, settings: dict[str, str], config: Config | None = None
    ) -> None:
        self.root = root
        self.git_dir = git_dir
        self.common_dir = common_dir
        self.settings = settings
        self.config = config
        self.prefix = repo_paths.ROOT
        self.outer = self
        self._known_ids: dict[str, str] | None = None

    def cache_ids(self) -> None:
        """Cache the results of `tree` and `namespace` once they exist.

        Use this only on an object that lives no longer than one request.
        """
        self._known_ids = {}

    def inside(self, superproject: Checkout) -> None:
        """Mark this checkout as a submodule of ``superproject``."""
        inner = os.path.relpath(os.path.realpath(self.root), os.path.realpath(superproject.root))
        self.prefix = _join(superproject.prefix, _as_git(inner))
        self.outer = superproject.outer
        self.take_outer_settings(self.settings)

    def take_outer_settings(self, own: Mapping[str, str]) -> None:
        """Give a submodule the settings of ``outer``, except ``synapse.land.*``, which comes from ``own``."""
        self.settings = {key: value for key, value in own.items() if key.startswith(_LAND_SETTINGS_PREFIX)}
        for key, value in self.outer.settings.items():
            if not key.startswith(_LAND_SETTINGS_PREFIX):
                self.settings[key] = value

    def tree(self, *, create: bool = False) -> str:
        """Return the worktree's id as ``wt:<id>``, or '' if it has none because nothing was ever claimed there.

        With ``create``, make the id if it is missing. A mere query must never do that.
        """
        return self._id("tree", self._read_tree, create=create)

    def namespace(self, *, create: bool = False) -> str:
        """Return the name of the project that claims in this checkout belong to.

        This is the configured name, or else the team project that matches a remote, or last did. Without either, it is
        ``local:<repository id>``, or '' if the repository has no id yet.

        Raises: CheckoutError, if the remotes belong to several projects.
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
        """Return the team project that this repository belongs to, or None. Raises as `namespace` does."""
        # The binding says which hub grants this repository's claims. Its `state` is that hub's state directory.
        binding = checkout_ids.read(self.outer.common_dir)
        projects = read_projects((binding and binding.state) or hub_process.state_dir(os.environ))
        if configured := self.settings.get(NAMESPACE.key):
            return next((project for project in projects if project.namespace == configured), None)
        urls = set(map(canonical, self.remotes())) if projects else set()
        if shared_urls := urls & {canonical(url) for project in projects for url in project.remotes}:
            checkout_ids.remember_team_url(self.outer.common_dir, min(shared_urls))
        elif projects and TEAM_STAY.is_on(self.settings):
            # The remote's URL may have changed because the project was renamed. Colleagues' claims still count then.
            urls = {checkout_ids.recall_team_url(self.outer.common_dir)}
        matching = [project for project in projects if not urls.isdisjoint(map(canonical, project.remotes))]
        if len(matching) > 1:
            names = " and ".join(project.namespace for project in matching)
            choices = [f"git config synapse.namespace {texts.shell(project.namespace)}" for project in matching]
            raise CheckoutError(f"the remotes of {self.root} belong to {names}. Choose one: {' or '.join(choices)}")
        return matching[0] if matching else None

    def remotes(self, name: str = "", *, fetch_only: bool = False) -> list[str]:
        """Return the URLs of all remotes, or of the remote ``name``. ``fetch_only`` leaves out each ``pushurl``."""
        prefix = (f"remote.{name}.url", f"remote.{name}.pushurl") if name else "remote."
        keys = (key for key in self.settings if key.startswith(prefix) and (key.endswith(".url") or not fetch_only))
        return [*git.lines(self.settings[key]) for key in keys]

    def shares(self) -> bool:
        """Return true if a claim applies to all worktrees and machines of the project. Raises as `namespace` does."""
        found = self.project()
        return found is not None and found.exclusion == "repository"

    def owned_elsewhere(self) -> bool:
        """Return true if a hub on another machine grants the project's claims. Raises as `namespace` does."""
        found = self.project()
        return found is not None and found.owner != ""

    def spell(self, path: str) -> str:
        """Convert a path that Git prints, relative to ``root``, to the form in which claims are compared."""
        return self.fold(_join(self.prefix, path))

    def fold(self, path: str) -> str:
        """Normalise the case and accents of ``path``, as far as Git is configured to ignore them here."""
        return repo_paths.fold(path, case=self._is("core.ignorecase"), compose=self.composes())

    def guarded(self, hook: str = "prepare-commit-msg") -> bool:
        """Return true if the ``hook`` that Git would run here is ours. The default hook runs for every commit.

        This only reads the hook's file. `synapse-git doctor` tests that the hook really runs.
        """
        return is_ours(self._hook_file(hook))

    def runs_our_hooks(self) -> bool:
        """Return true if the hooks that check a commit and a push are ours, and are executable."""
        hook_files = map(self._hook_file, ("prepare-commit-msg", "pre-push"))
        return all(is_ours(file) and os.access(file, os.X_OK) for file in hook_files)

    def _hook_file(self, hook: str) -> str:
        hooks = self.settings.get("core.hookspath") or self.common_dir + "/hooks"
        return os.path.join(self.root, os.path.expanduser(hooks), hook)

    def installed(self) -> bool:
        """Return true if the guard was installed here, even if Git now bypasses it or some hooks were replaced."""
        if is_ours(self.common_dir + "/hooks/pre-applypatch") or self.guarded() or self.guarded("pre-applypatch"):
            return True
        # Our hooks may also be in a separate directory of "stand-ins", to which the repository's configuration points
        # Git.
        return layout.includes_stand_ins(self.common_dir)

    def displaced(self) -> str:
        """Explain why Git does not use the installed guard. Return '' if Git does, or if none was installed."""
        hooks = self.settings.get("core.hookspath", "")
        if self.guarded() and self.guarded("pre-push"):
            # The configured directory of hooks records the repository that we made it for. That may be another one.
            is_elsewhere = bool(hooks) and layout.stand_ins_owner(hooks) not in ("", os.path.realpath(self.common_dir))
            return "the guard was not reinstalled after this repository was copied or moved" if is_elsewhere else ""
        if not self.installed():
            return ""
        if hooks and not self.guarded("pre-applypatch"):
            return f"core.hooksPath points to {hooks}, which bypasses the guard"
        return "hooks of the guard were displaced here"

    def folds(self) -> bool:
        """Return true if `fold` can change a path in this checkout."""
        return self._is("core.ignorecase") or self.composes()

    def composes(self) -> bool:
        """Return true if Git composes the accents in names that the file system lists in decomposed form."""
        return self._is("core.precomposeunicode")

    def _is(self, key: str) -> bool:
        return bool(boolean(self.settings.get(key, "")))

    def locate(self, given: str, cwd: str) -> str:
        """Convert a path that the user entered in the directory ``cwd`` to the form that claims use.

        If the path itself is a symbolic link, it is not followed. Links among its parent directories are resolved.

        Raises: CheckoutError, if the path is outside the worktree.
        """
        return self.claimable(self.relative(given, cwd))

    def claimable(self, inner: str) -> str:
        """Convert a path relative to ``root`` to the form that claims use. Raises: CheckoutError, if in a git dir."""
        if ".git" in inner.lower().split("/"):
            raise CheckoutError(f"{inner} is internal to Git and cannot be committed: nothing to claim there")
        return self.fold(repo_paths.normalise(_join(self.prefix, inner)))

    def relative(self, given: str, cwd: str) -> str:
        """Convert a path entered in ``cwd`` to Git's form, relative to ``root``. Raises as `locate` does."""
        root, full = os.path.realpath(self.root), os.path.join(cwd, given)
        parent, last = os.path.split(full)
        follow = last in ("", ".", "..") or os.path.realpath(full) == root
        inner = os.path.relpath(os.path.realpath(full) if follow else f"{os.path.realpath(parent)}/{last}", root)
        if inner.split("/")[0] == "..":
            raise CheckoutError(f"{given} is outside the worktree {self.root}. Name its worktree: -C DIR")
        return repo_paths.ROOT if inner == "." else _as_git(inner)


def _as_git(path: str) -> str:
    """Convert a path from the locale's encoding to the form in which `repo_paths` represents the same bytes."""
    return repo_paths.from_bytes(os.fsencode(path))


def _join(prefix: str, path: str) -> str:
    return f"{prefix}/{path}" if prefix and path else prefix or path


class Directories(NamedTuple):
    """The directories of a `Checkout`."""

    root: str
    git_dir: str
    common_dir: str


def find(cwd: str, env: Mapping[str, str]) -> Checkout:
    """Return the checkout that contains ``cwd``. Inherited ``GIT_*`` variables are ignored.

    Raises:
        CheckoutError: if there is no checkout with files, or if Git refuses to open it. In the second case, the error
            has Git's own message.
    """
    config_query = git_config.start(cwd, env)
    try:
        directories = locate(cwd, env)
    except CheckoutError:
        config_query.finish()
        raise
    config = git_config.parse(config_query.result())
    return _attach_superproject(Checkout(*directories, config.settings, config), env)


def locate(cwd: str, env: Mapping[str, str]) -> Directories:
    """Return the directories of the checkout that contains ``cwd``, with one Git process.

    Unlike `find`, this reads no settings and does not look for a superproject. Raises: CheckoutError.
    """
    clean = git.scrubbed(env)
    ask = ("--show-toplevel", "--git-dir", "--git-common-dir")
    question = git.GitProcess(["-C", cwd, "rev-parse", "--path-format=absolute", *ask], clean, discovers=True)
    status, output, complaint = question.finish()
    if status:
        raise CheckoutError(_explain_unusable(cwd, complaint, clean))
    lines = output.removesuffix(b"\n").split(b"\n")
    # A directory's name contains a newline, so the lines are ambiguous. Ask for each directory separately.
    if len(lines) != len(ask):
        lines = [git.run(["-C", cwd, "rev-parse", "--path-format=absolute", flag], clean)[:-1] for flag in ask]
    return Directories(*map(os.fsdecode, lines))


def _explain_unusable(cwd: str, complaint: str, env: Mapping[str, str]) -> str:
    """Turn Git's error about ``cwd`` into a message that tells the user what to do."""
    if "not a git repository" in complaint:
        return f"{os.path.normpath(cwd)} is not in a Git repository. Run this in one, or name it: synapse-git -C DIR …"
    if "must be run in a work tree" in complaint or "safe.bareRepository" in complaint:
        where, worktrees = os.path.normpath(cwd), [*map(texts.shell, all_of(cwd, env))]
        advice = (
            f"Go into a worktree: cd {' or '.join(worktrees[:3])}"
            if worktrees
            else "Make a worktree: git worktree add DIR"
        )
        return f"{where} is in a bare repository or a git dir, which has no files to claim. {advice}"
    return complaint.removeprefix("fatal: ")


def all_of(cwd: str, env: Mapping[str, str]) -> list[str]:
    """Return the roots of all existing checkouts of the repository that contains ``cwd``, except a bare one."""
    listed = git.run(["-C", cwd, "worktree", "list", "--porcelain"], git.scrubbed(env))
    blocks = [block.split(b"\n") for block in listed.split(b"\n\n")]
    found = [os.fsdecode(lines[0].removeprefix(b"worktree ")) for lines in blocks if b"bare" not in lines]
    return [path for path in found if os.path.isdir(path)]


def around_hook(cwd: str, env: Mapping[str, str]) -> Checkout:
    """Return the checkout for which Git started a hook in ``cwd``, using the hook's environment ``env``.

    This avoids asking Git for the directories again. `Checkout.settings` is left empty for the caller to fill, unless
    the checkout is a submodule.
    """
    git_dir = at(cwd, env)
    root = cwd if _is_top(cwd, git_dir, env) else work_tree(git_dir, env)
    if root == git_dir and env.get("GIT_WORK_TREE"):
        # GIT_WORK_TREE selects a worktree that the repository's own settings do not mention.
        root = cwd
    return _attach_superproject(Checkout(root, git_dir, shared(git_dir, env), {}), env)


def _is_top(cwd: str, git_dir: str, env: Mapping[str, str]) -> bool:
    """Return true if ``cwd``, where a hook runs, is the root of the checkout that ``git_dir`` belongs to.

    Git runs a commit's hooks in the root, the hooks that receive a push in the git dir, and the hooks of a plumbing
    command wherever that command was entered.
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
    """Return the checkout of ``git_dir``, which is another worktree of the same repository as ``here``.

    The settings of ``here`` must have been read already.
    """
    there = Checkout(work_tree(git_dir, env), git_dir, here.common_dir, here.settings)
    # ``here`` is a submodule, so its settings are those of its superproject, and cannot be reused.
    if here.outer is not here:
        there.settings = git_config.of_git_dir(git_dir, env).settings
    return _attach_superproject(there, env)


def _attach_superproject(checkout: Checkout, env: Mapping[str, str]) -> Checkout:
    """Return ``checkout``, after linking it to its superproject if it is a submodule."""
    if root_around(os.path.dirname(checkout.root)):
        asked = ["-C", checkout.root, "rev-parse", "--show-superproject-working-tree"]
        # Git exits with 128 if the directory above is not a usable repository. The checkout is then not a submodule.
        if superproject := os.fsdecode(git.run(asked, git.scrubbed(env), ok=(0, 128)).removesuffix(b"\n")):
            checkout.inside(find(superproject, env))
    return checkout


def work_tree(git_dir: str, env: Mapping[str, str]) -> str:
    """Return the root of the checkout that ``git_dir`` belongs to, or ``git_dir`` itself if it has no worktree."""
    try:
        root = linked(git_dir)
    except OSError:
        configured = _configured_work_tree(git_dir, env)
        if configured:
            root = os.path.normpath(os.path.join(git_dir, configured))
        elif os.path.basename(git_dir) == ".git" and not _is_bare(git_dir):
            root = os.path.dirname(git_dir)
        else:
            root = git_dir
    return root if os.path.isdir(root) else git_dir


def _is_bare(git_dir: str) -> bool:
    """Return true if ``core.bare`` is set in the way that `git clone --bare` writes it."""
    # With sparse worktrees, Git moves the setting to `config.worktree`.
    paths = (f"{git_dir}/config", f"{git_dir}/config.worktree")
    return any(_BARE.search(files.read_or_empty(path, _MAX_CONFIG_BYTES)) for path in paths)


def _configured_work_tree(git_dir: str, env: Mapping[str, str]) -> str:
    """Return the value of ``core.worktree``, or '' if it is not set."""
    # Most repositories lack this key, so avoid starting Git. Git reads the key only from the repository's own files,
    # and ignores includes, so a look at those files is enough.
    with suppress(OSError):
        config = files.read(f"{git_dir}/config", _MAX_CONFIG_BYTES)
        may_set_it = re.search(rb"(?i)worktree\s*=", config) or os.path.lexists(f"{git_dir}/config.worktree")
        if not may_set_it and len(config) < _MAX_CONFIG_BYTES:
            return ""
    output = git.run(["--git-dir", git_dir, "config", "--get", "core.worktree"], git.scrubbed(env), ok=(0, 1))
    return os.fsdecode(output[:-1])
