"""Find what makes commands in a worktree use the sources of another checkout, which tests do without a word."""

from __future__ import annotations

import os
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple

from synapse_git.base import layout, repo_paths, texts
from synapse_git.isolation.toolchains import cargo, editable_installs, virtualenvs
from synapse_git.repo import checkout, git


class Repointed(NamedTuple):
    """A virtualenv of the main checkout that imports from ``worktree``. ``projects``: the folders to install again."""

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
    """For commands with ``env`` in the worktree ``root``. Both paths have no links in them. Raises: CheckoutError."""
    yield from _of_python(original, root, env)
    if links := [link for link in _package_links(root) if _is_source(link, original, root)]:
        link, shown = repo_paths.show(links[0]), repo_paths.show(original)
        yield f"{link} points to the sources in {shown}. Install the dependencies in the worktree"
    yield from _of_cargo(root, env)


def repointed(common_dir: str) -> list[Repointed]:
    """Find what an editable install in a linked worktree has done to the virtualenvs at the main checkout's top.

    One that lies elsewhere may be meant for that worktree. Raises: CheckoutError.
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
    """The original's links to its own sources that Node falls back to from the worktree ``root`` inside it."""
    borrowed = []
    for link in _package_links(original):
        own = os.path.join(root, os.path.relpath(link, original))
        if _is_source(own if os.path.exists(own) else link, original, root):
            borrowed.append(link)
    return borrowed


def _of_cargo(root: str, env: Mapping[str, str]) -> Iterator[str]:
    shared = cargo.shared_directories(root, root, env)
    if shared and git.output(root, "ls-files", "--", ":(glob)**/Cargo.toml"):
        shown = repo_paths.show(next(iter(shared.values())))
        settings = " ".join(f"{name}={texts.shell(f'{root}/target')}" for name in shared)
        yield f"Cargo builds in {shown}, and may use what another checkout has built. Run there: export {settings}"


def _of_python(original: str, root: str, env: Mapping[str, str]) -> Iterator[str]:
    shown = repo_paths.show(original)
    owns = own_virtualenvs(root)
    for own in owns:
        if _imports_from(own, original, root, env):
            yield f"{repo_paths.show(own)} imports the project from {shown}. Create a virtualenv in the worktree"
    usable = [own for own in owns if not _imports_from(own, original, root, env)]
    for prefix in pythons_into(original, root, env):
        fix = "Use a separate virtualenv for the worktree"
        if usable:
            fix = f"Activate the worktree's virtualenv:  . {texts.shell(usable[0])}/bin/activate"
        yield f"the Python in {repo_paths.show(prefix)} imports the project from {shown}. {fix}"
    if any(_is_source(path, original, root) for path in env.get("PYTHONPATH", "").split(":")):
        yield f"PYTHONPATH points to the sources in {shown}. Make it relative"


def pythons_into(original: str, root: str, env: Mapping[str, str]) -> list[str]:
    """The prefixes of the active Python environments outside of ``root`` that import from ``original``."""
    outside = (prefix for prefix in editable_installs.prefixes_in_use(env) if not repo_paths.covers(root, prefix))
    return [prefix for prefix in outside if _imports_from(prefix, original, root, env)]


def _imports_from(prefix: str, original: str, root: str, env: Mapping[str, str]) -> bool:
    """Python searches PYTHONPATH first. An editable install names a package, or the directory that has it."""
    searched = {os.path.normpath(os.path.join(root, path)) for path in env.get("PYTHONPATH", "").split(":") if path}
    for path in editable_installs.paths_in(prefix):
        if _is_source(path, original, root):
            own = os.path.normpath(os.path.join(root, os.path.relpath(os.path.realpath(path), original)))
            is_package = os.path.exists(f"{own}/__init__.py") or os.path.isfile(own)
            if (os.path.dirname(own) if is_package else own) not in searched:
                return True
    return False


def _is_source(path: str, original: str, root: str) -> bool:
    """Does it lead to something of the original's that is no installed package, and that the worktree has too?"""
    real = os.path.realpath(path)
    if not path.startswith("/") or layout.root_around(real) != original:
        return False
    inner = os.path.relpath(real, original)
    return {"site-packages", "node_modules"}.isdisjoint(inner.split("/")) and os.path.exists(f"{root}/{inner}")


def _package_links(root: str) -> Iterator[str]:
    """Those in the ``node_modules`` that Node finds from ``root``, which may be that of a checkout around it."""
    folders = (f"{above}/node_modules" for above in layout.upwards(root))
    if modules := next(filter(os.path.isdir, folders), ""):
        with suppress(OSError):
            scopes = [f"{modules}/{name}" for name in sorted(os.listdir(modules)) if name.startswith("@")]
            for folder in (modules, *scopes):
                yield from filter(os.path.islink, (f"{folder}/{name}" for name in sorted(os.listdir(folder))))
