"""Detect setups in which commands in a worktree use the source code of another checkout.

Say the active virtualenv has an editable install of the main checkout. Tests that run in a worktree then import the
main checkout's code, and nothing shows that they test the wrong files. `warnings` checks for such problems with Python,
Node and Cargo. `repointed` finds the reverse case, in which the main checkout imports from a worktree.

Throughout, ``root`` is the worktree and ``original`` is the checkout whose sources it should not use.
"""

import os
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple

from synapse_git.base import layout, repo_paths, texts
from synapse_git.isolation.toolchains import cargo, editable_installs, virtualenvs
from synapse_git.repo import checkout, git


class Repointed(NamedTuple):
    """A virtualenv of the main checkout that imports from ``worktree``.

    ``projects`` are the folders to install again in order to repair the virtualenv.
    """

    virtualenv: str
    worktree: str
    projects: Sequence[str]

    @property
    def problem(self) -> str:
        virtualenv, worktree = repo_paths.show(self.virtualenv), repo_paths.show(self.worktree)
        return f"the main checkout's virtualenv {virtualenv} imports the project from the worktree {worktree}"

    @property
    def repair(self) -> str:
        python = texts.shell(f"{self.virtualenv}/bin/python")
        has_pip = "pip" in editable_installs.distributions(self.virtualenv)
        install = f"{python} -m pip install" if has_pip else f"uv pip install --python {python}"
        projects = " ".join(f"-e {texts.shell(project)}" for project in self.projects)
        return f"To point it back:  {install} --no-deps {projects}"


def warnings(original: str, root: str, env: Mapping[str, str]) -> Iterator[str]:
    """Yield a warning for each way in which commands in ``root``, run with ``env``, would use another checkout.

    ``original`` and ``root`` must be paths without symlinks. Raises: CheckoutError.
    """
    yield from _python_warnings(original, root, env)
    if links := [link for link in _package_links(root) if _is_source(link, original, root)]:
        link, shown = repo_paths.show(links[0]), repo_paths.show(original)
        yield f"{link} points to the sources in {shown}. Install the dependencies in the worktree"
    yield from _cargo_warnings(root, env)


def repointed(common_dir: str) -> list[Repointed]:
    """Find the main checkout's virtualenvs that an editable install has pointed at a linked worktree.

    Only the virtualenvs in the main checkout's top directory are checked. A virtualenv elsewhere may be meant for that
    worktree. Raises: CheckoutError.
    """
    if not os.path.isdir(f"{common_dir}/worktrees"):
        return []
    main = os.path.realpath(checkout.work_tree(common_dir, os.environ))
    projects = defaultdict[tuple[str, str], set[str]](set)
    with suppress(OSError):
        for virtualenv in filter(virtualenvs.is_virtualenv, (f"{main}/{name}" for name in sorted(os.listdir(main)))):
            for path in map(os.path.realpath, editable_installs.paths_in(virtualenv)):
                root = layout.root_around(path)
                if root and _is_source(path, root, main) and _is_linked_to(common_dir, root):
                    project = _project_around(os.path.normpath(f"{main}/{os.path.relpath(path, root)}"), main)
                    projects[virtualenv, root].add(project)
    return [Repointed(virtualenv, root, sorted(folders)) for (virtualenv, root), folders in projects.items()]


def _is_linked_to(common_dir: str, root: str) -> bool:
    return os.path.dirname(os.path.realpath(checkout.at(root))) == os.path.realpath(f"{common_dir}/worktrees")


def _project_around(path: str, root: str) -> str:
    for folder in layout.upwards(path):
        is_project = os.path.exists(f"{folder}/pyproject.toml") or os.path.exists(f"{folder}/setup.py")
        if is_project and repo_paths.covers(root, folder):
            return folder
    return root


def own_virtualenvs(root: str) -> list[str]:
    return [path for name in virtualenvs.USUAL_NAMES if virtualenvs.is_virtualenv(path := f"{root}/{name}")]


def borrowed_packages(original: str, root: str) -> list[str]:
    """List the links in the original's ``node_modules`` through which the worktree would load the original's sources.

    The worktree ``root`` is inside ``original``, so Node falls back to the original's packages.
    """
    borrowed = []
    for link in _package_links(original):
        worktree_link = os.path.join(root, os.path.relpath(link, original))
        if _is_source(worktree_link if os.path.exists(worktree_link) else link, original, root):
            borrowed.append(link)
    return borrowed


def _cargo_warnings(root: str, env: Mapping[str, str]) -> Iterator[str]:
    shared = cargo.shared_directories(root, root, env)
    if shared and git.output(root, "ls-files", "--", ":(glob)**/Cargo.toml"):
        shown = repo_paths.show(next(iter(shared.values())))
        settings = " ".join(f"{name}={texts.shell(f'{root}/target')}" for name in shared)
        yield f"Cargo builds in {shown}, and may use what another checkout has built. Run there: export {settings}"


def _python_warnings(original: str, root: str, env: Mapping[str, str]) -> Iterator[str]:
    shown = repo_paths.show(original)
    worktree_venvs = own_virtualenvs(root)
    for venv in worktree_venvs:
        if _imports_from(venv, original, root, env):
            yield f"{repo_paths.show(venv)} imports the project from {shown}. Create a virtualenv in the worktree"
    usable = [venv for venv in worktree_venvs if not _imports_from(venv, original, root, env)]
    for prefix in pythons_into(original, root, env):
        fix = "Use a separate virtualenv for the worktree"
        if usable:
            fix = f"Activate the worktree's virtualenv:  . {texts.shell(usable[0])}/bin/activate"
        yield f"the Python in {repo_paths.show(prefix)} imports the project from {shown}. {fix}"
    if any(_is_source(path, original, root) for path in env.get("PYTHONPATH", "").split(":")):
        yield f"PYTHONPATH points to the sources in {shown}. Make it relative"


def pythons_into(original: str, root: str, env: Mapping[str, str]) -> list[str]:
    """Return the prefixes of the active Python environments that are outside ``root`` and import from ``original``."""
    outside = (prefix for prefix in editable_installs.prefixes_in_use(env) if not repo_paths.covers(root, prefix))
    return [prefix for prefix in outside if _imports_from(prefix, original, root, env)]


def _imports_from(prefix: str, original: str, root: str, env: Mapping[str, str]) -> bool:
    """Return true if the Python environment at ``prefix`` imports sources from ``original`` rather than ``root``."""
    searched = {os.path.normpath(os.path.join(root, path)) for path in env.get("PYTHONPATH", "").split(":") if path}
    for path in editable_installs.paths_in(prefix):
        if _is_source(path, original, root):
            in_worktree = os.path.normpath(os.path.join(root, os.path.relpath(os.path.realpath(path), original)))
            # Python searches PYTHONPATH first, so the editable install does no harm if PYTHONPATH finds the worktree's
            # version. The install names either a package or the directory that contains the package.
            is_package = os.path.exists(f"{in_worktree}/__init__.py") or os.path.isfile(in_worktree)
            if (os.path.dirname(in_worktree) if is_package else in_worktree) not in searched:
                return True
    return False


def _is_source(path: str, original: str, root: str) -> bool:
    """Return true if the absolute ``path`` resolves to source code in ``original`` that ``root`` has too.

    An installed package does not count as source code.
    """
    real = os.path.realpath(path)
    if not path.startswith("/") or layout.root_around(real) != original:
        return False
    inner = os.path.relpath(real, original)
    return {"site-packages", "node_modules"}.isdisjoint(inner.split("/")) and os.path.exists(f"{root}/{inner}")


def _package_links(root: str) -> Iterator[str]:
    """Yield the symlinks in the nearest ``node_modules`` at or above ``root``.

    That directory may belong to a checkout that contains ``root``.
    """
    folders = (f"{above}/node_modules" for above in layout.upwards(root))
    if modules := next(filter(os.path.isdir, folders), ""):
        with suppress(OSError):
            scopes = [f"{modules}/{name}" for name in sorted(os.listdir(modules)) if name.startswith("@")]
            for folder in (modules, *scopes):
                yield from filter(os.path.islink, (f"{folder}/{name}" for name in sorted(os.listdir(folder))))
