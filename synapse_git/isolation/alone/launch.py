"""Adapt a command and its environment variables to run in a private copy of a checkout.

Paths that lead into the original checkout, as in PATH or PYTHONPATH, are changed to lead into the copy. A virtualenv is
replaced by a "thin" one, which finds the copy's sources first and the original virtualenv's packages after them.
"""

import os
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import CheckoutError
from synapse_git.isolation.alone.private_copy import PrivateCopy
from synapse_git.isolation.environment import variables
from synapse_git.isolation.files import mirror
from synapse_git.isolation.files.relocation import Relocation
from synapse_git.isolation.toolchains import cargo, editable_installs, virtualenvs


class Launch(NamedTuple):
    """A command that is ready to run in the copy.

    Attributes:
        words: the program and its arguments.
        warnings: messages about paths that still lead into the original checkout.
    """

    words: list[str]
    directory: str
    env: dict[str, str]
    warnings: list[str]


def prepare(copy: PrivateCopy, words: Sequence[str], directory: str, env: Mapping[str, str]) -> Launch:
    """Return the command ``words``, adapted to run in ``copy``. Raises: CheckoutError.

    ``directory`` is the command's working directory in the original checkout.
    """
    sources = copy.sources
    try:
        # A "prefix" is the top directory of a virtualenv or of a Python installation.
        prefixes = editable_installs.prefixes_in_use(env, words)
        thin = _thin_virtualenvs(copy, prefixes, env)
        cwd = os.path.normpath(f"{copy.root}/{os.path.relpath(os.path.realpath(directory), copy.original)}")
        if cwd != copy.root:
            mirror.make_directory(mirror.make_parents(copy.root, os.path.relpath(cwd, copy.root)))
        installations = [prefix for prefix in prefixes if not virtualenvs.is_virtualenv(prefix)]
        imported, warnings = _installed_without_virtualenv(installations, sources)
    except OSError as error:
        raise CheckoutError(f"the environment of the private copy cannot be made: {error}") from error
    relocation = copy.relocation.with_moves(thin)
    if thin:
        programs = Relocation({f"{original}/bin": f"{path}/bin" for original, path in thin.items()})
        words = [*map(programs.text, words)]
    new_env = variables.relocated(env, relocation)
    # If Cargo would build in a directory outside the copy, give it one of its own.
    for name in cargo.shared_directories(copy.root, cwd, new_env):
        new_env[name] = f"{copy.state_folder}/cargo"
    if any(not repo_paths.covers(copy.original, original) for original in copy.virtualenvs):
        # The virtualenv lies outside the checkout. Without this variable, a setting may make Poetry ignore the thin
        # one.
        new_env["POETRY_VIRTUALENVS_IN_PROJECT"] = "true"
    if search_path := [*(env["PYTHONPATH"].split(":") if env.get("PYTHONPATH") else ()), *imported]:
        new_env["PYTHONPATH"] = ":".join(map(sources.path, search_path))
    if named := [word for word in words[1:] if copy.relocation.text(word) != word]:
        warnings.append(f"the command names the original checkout: {texts.safe(named[0], most=80)}. Use relative paths")
    return Launch([relocation.path_if_there(words[0]), *words[1:]], cwd, new_env | {"PWD": cwd}, warnings)


def _thin_virtualenvs(copy: PrivateCopy, prefixes: Sequence[str], env: Mapping[str, str]) -> dict[str, str]:
    """Make a thin virtualenv for each of ``prefixes`` that is a virtualenv outside the checkout.

    Return the paths of all thin virtualenvs, including those that the copy had already, by the path of each original.
    """
    thin = {os.path.realpath(original): path for original, path in copy.virtualenvs.items()}
    for prefix in filter(virtualenvs.is_virtualenv, prefixes):
        real = os.path.realpath(prefix)
        if real not in thin:
            thin[real] = f"{copy.state_folder}/venv{len(thin)}"
            for_uv = prefix == os.path.normpath(env.get("UV_PROJECT_ENVIRONMENT", ""))
            virtualenvs.make(prefix, virtualenvs.Venv(thin[real], thin[real]), copy.sources, for_uv=for_uv)
        thin[prefix] = thin[real]
    return thin


def _installed_without_virtualenv(prefixes: Sequence[str], sources: Relocation) -> tuple[list[str], list[str]]:
    """Find editable installs of the original checkout among conda's, the user's or the system's packages.

    Return the directories whose copies must be put on PYTHONPATH, and warnings for installs that cannot be redirected
    that way.
    """
    directories, warnings = [], []
    for site in (*editable_installs.site_packages(prefix) for prefix in prefixes):
        startup = editable_installs.startup_files(site)
        directories += [path for path in startup.directories if sources.path(path) != path]
        if paths := [path for path in startup.paths_in_code if sources.path(path) != path]:
            warnings.append(
                f"an editable install in {repo_paths.show(site)} may import {repo_paths.show(paths[0])} "
                "from the original checkout. Use a virtualenv"
            )
    return directories, warnings
