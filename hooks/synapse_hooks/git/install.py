"""Put the guard into a repository, take it out again, and see how it stands.

Hooks go beside those that are there where Git looks into the repository's own directory; where ``core.hooksPath`` sends
it elsewhere, or is about to, they go into the user's own (`hooks_path`).
"""

from __future__ import annotations

import os
import shutil
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any

from synapse_git.base import files
from synapse_git.base.errors import CheckoutError, SynapseError
from synapse_git.repo import checkout, checkout_ids
from synapse_hooks.git import hook_config, hook_files
from synapse_hooks.git.hook_files import Hook

_MANIFEST_BYTES = 1_048_576


class Repository:
    """``root``: the checkout it was found from; ``hooks_dir``: where Git looks unless ``core.hooksPath`` is set."""

    __slots__ = ("common_dir", "config", "env", "hooks_dir", "root")

    def __init__(self, cwd: str, env: Mapping[str, str]) -> None:
        """Raises: CheckoutError, if there is none around ``cwd``."""
        found = checkout.locate(cwd, env)
        self.root = found.root
        self.common_dir = found.common_dir
        self.env = env
        with suppress(SynapseError):  # then another hub is to grant from now on
            self.env = checkout_ids.under(env, found.common_dir)
        self.hooks_dir = found.common_dir + "/hooks"
        self.config = found.common_dir + "/config"

    @property
    def awaits_husky(self) -> bool:
        """Does the project carry husky, which sets ``core.hooksPath`` whenever the project's packages are installed?"""
        try:
            manifest = files.read(self.root + "/package.json", _MANIFEST_BYTES)
            return b'"husky"' in manifest or os.path.isdir(self.root + "/.husky")
        except OSError:
            return os.path.isdir(self.root + "/.husky")

    def hooks(self) -> list[Hook]:
        """In the repository's own directory, as far as we care."""
        return (
            [Hook(self.hooks_dir, name, self.env) for name in hook_files.OURS] if os.path.isdir(self.hooks_dir) else []
        )

    def displaced(self, *, everywhere: bool = False) -> str:
        """The directory that ``core.hooksPath`` names, ours aside; '' if it names none.

        ``everywhere``: what a single worktree has set for itself does not count.
        """
        ours, found = hook_config.directory(self.env), hook_config.settings(self.root, self.env)
        others = [path for scope, path in found if path != ours and not (everywhere and scope == "worktree")]
        return os.path.join(self.root, others[-1]) if others else ""

    def mode(self) -> str:
        """Where Git finds its hooks here: ``include``, ``hooks``, or '' for a directory that is not ours to fill."""
        found = hook_config.settings(self.root, self.env)
        if not found:
            return "hooks"
        return "include" if found[-1][1] == hook_config.directory(self.env) else ""

    def directory(self, mode: str) -> str:
        """The directory of hooks that belongs to a `mode`."""
        return {"hooks": self.hooks_dir, "include": hook_config.directory(self.env)}.get(mode) or self.displaced()

    def others(self) -> list[str]:
        """The hooks that ours stand in for where ``core.hooksPath`` leads to them, as they are called."""
        displaced = self.displaced() or self.hooks_dir
        # Husky has a stub for every hook, which starts the one beside its directory if that is there.
        real = os.path.dirname(displaced) if os.path.isfile(displaced + "/h") else displaced
        paths = [f"{displaced}/{name}" for name in hook_files.EVERY if os.path.isfile(f"{real}/{name}")]
        return [path for path in paths if shutil.which(path) and not hook_files.read(path)]

    def strict(self) -> bool:
        """Was the guard asked to refuse plumbing as well? The first release did so everywhere."""
        found = hook_files.read(f"{self.hooks_dir}/{hook_files.STRICT}")
        return found is not None and found.version != "1"


def install(cwd: str, env: Mapping[str, str], *, strict: bool = False) -> dict[str, Any]:
    """Guard the repository around ``cwd`` in all its worktrees; what was done, as a JSON document.

    ``strict``: plumbing is refused as well; a guard that is strict stays so.
    The document has ``mode`` (`Repository.mode`), ``hooks_dir``, ``written`` (files), ``chained`` (hooks of others),
    ``changed``, ``strict``, ``silenced`` (what ``core.hooksPath`` names if that is no directory, such as /dev/null).

    Raises: CheckoutError, where it cannot be guarded; the text says what to do.
    """
    repository = Repository(cwd, env)
    strict = strict or repository.strict()
    names = (*hook_files.USUAL, *((hook_files.STRICT,) if strict else ()))
    with hook_files.alone(repository.common_dir):
        # The include is there before husky sets the key, and then counts for more.
        elsewhere = repository.displaced(everywhere=True) or repository.awaits_husky
        shared = os.path.islink(repository.hooks_dir)  # with others, who have asked for no guard
        if elsewhere or shared:
            written = _include(repository, repository.config, strict=strict)
            written += _put_beside(repository, names[-1:] if strict and not shared else ())
        else:
            written = _put_beside(repository, names)
            written += _configure(repository)
        for git_dir in checkout.every(repository.common_dir):
            written += _guard_worktree(repository, git_dir + "/config.worktree", strict=strict)
    mode = repository.mode()
    if not mode:
        raise CheckoutError(
            f"core.hooksPath still leads to {repository.displaced()}. "
            "See where it is set: git config --show-origin --get-all core.hooksPath"
        )
    return {**_report(repository, mode, written), "strict": strict}


def uninstall(cwd: str, env: Mapping[str, str]) -> dict[str, Any]:
    """Leave the repository around ``cwd`` as if it had never been guarded; what was done, as `install` says it.

    The user's own directory of hooks stays: other repositories may use it. So do ids, which claims go by.

    Raises: CheckoutError, where something cannot be written.
    """
    repository = Repository(cwd, env)
    mode = repository.mode()
    with hook_files.alone(repository.common_dir):
        own = [git_dir + "/config.worktree" for git_dir in checkout.every(repository.common_dir)]
        written = [*filter(hook_config.switch_off, [repository.config, *own]), *_put_beside(repository, ())]
    return {**_report(repository, mode, written), "chained": []}


def _report(repository: Repository, mode: str, written: list[str]) -> dict[str, Any]:
    kept = [hook.path for hook in repository.hooks() if hook.chained()] if mode == "hooks" else []
    chained = repository.others() if mode == "include" else kept
    named = repository.displaced()
    return {
        "mode": mode,
        "silenced": named if os.path.lexists(named) and not os.path.isdir(named) else "",
        "hooks_dir": repository.directory(mode),
        "written": written,
        "chained": chained,
        "changed": bool(written),
    }


def _put_beside(repository: Repository, names: Sequence[str]) -> list[str]:
    """Have ``names`` and no other of our hooks in the repository's own directory; what was written."""
    if names and not os.path.isdir(repository.hooks_dir):
        os.mkdir(repository.hooks_dir)
    hooks = repository.hooks()
    written = [hook.path for hook in hooks if (hook.install() if hook.name in names else hook.uninstall())]
    hook_files.furnish(repository.hooks_dir)
    return written


def _guard_worktree(repository: Repository, config: str, *, strict: bool) -> list[str]:
    """A worktree whose own configuration sets ``core.hooksPath`` needs an include of its own."""
    ours = hook_config.directory(repository.env)
    if any(value != ours for value in hook_config.in_file(config, repository.env)):
        return _include(repository, config, strict=strict)
    return [config] if hook_config.switch_off(config) else []


def _configure(repository: Repository) -> list[str]:
    """Have the repository's configuration name hooks where Git looks for them there too; what was written."""
    wanted, env = hook_config.configured_config(repository.env), repository.env
    if hook_config.switched_on(repository.config, wanted):
        return hook_config.write_configured(env)
    if hook_config.git_reads_hooks(env):
        written = hook_config.write_configured(env)
        return written + [repository.config] * hook_config.switch_on(repository.config, wanted)
    return [repository.config] if hook_config.switch_off(repository.config) else []


def _include(repository: Repository, config: str, *, strict: bool) -> list[str]:
    """Have ``config`` end with the include, unless what it says amounts to that; what was written."""
    wanted = {*map(os.path.basename, repository.others())}
    if strict or repository.strict():
        wanted.add(hook_files.STRICT)
    names = [name for name in hook_files.EVERY if name in wanted or name not in hook_files.FREQUENT]
    written = hook_config.write_hooks(repository.env, names)
    values = hook_config.in_file(config, repository.env)
    if not values or values[-1] != hook_config.directory(repository.env):
        written += [config] if hook_config.switch_on(config, hook_config.config(repository.env)) else []
    return written


_WORDS = {"foreign": "another tool's", "broken": "not executable, or of an installation that is gone"}


def status(cwd: str, env: Mapping[str, str]) -> dict[str, Any]:
    """The guard of the repository around ``cwd``, as a JSON document.

    ``guarded``: do the hooks run that nothing gets past?; ``mode``: as `install` has it; ``hooks``: the state of each
    (`hook_files.state`); ``configured``: the worst state of those in Git's configuration, '' where this Git looks for
    none there; ``detail``: what is amiss, in words.
    """
    repository = Repository(cwd, env)
    mode = repository.mode()
    states = _states(repository, mode)
    also = _configured(repository)
    hook = hook_files.read(f"{repository.directory(mode)}/{hook_files.DECISIVE[0]}")
    return {
        "guarded": all(states[name] in ("current", "outdated") for name in hook_files.DECISIVE),
        "mode": mode,
        "hooks": states,
        "configured": also,
        "detail": _complaint(repository, mode, states, also, hook),
    }


def _states(repository: Repository, mode: str) -> dict[str, str]:
    found = dict.fromkeys(hook_files.USUAL, "missing")
    if mode == "hooks":
        found |= {hook.name: hook.state() for hook in repository.hooks() if hook.name in found}
    elif mode == "include":
        here = hook_config.directory(repository.env)
        text = hook_files.text(repository.env, here=here)
        found = {name: hook_files.state(f"{here}/{name}", text) for name in found}
    return found


def _configured(repository: Repository) -> str:
    env = repository.env
    if not hook_config.git_reads_hooks(env):
        return ""
    included = (hook_config.configured_config(env), hook_config.config(env))
    if not any(hook_config.switched_on(repository.config, file) for file in included):
        return "missing"
    here, text = hook_config.configured_directory(env), hook_files.text(env)
    found = [hook_files.state(f"{here}/{name}", text) for name in hook_files.DECISIVE]
    return next((state for state in found if state != "current"), "current")


def _complaint(
    repository: Repository, mode: str, states: Mapping[str, str], also: str, hook: hook_files.HookFile | None
) -> str:
    if not mode:
        judged = "nothing is judged"
        if also in ("current", "outdated"):
            judged = "Git's configuration has commits judged all the same"
        return f"core.hooksPath leads past it, to {repository.displaced()}; {judged}"
    if all(state == "missing" for state in states.values()):
        return "not installed"
    if hook and not hook.works:
        return f"its hooks start a program that is gone, {hook.python}"
    if hook and hook.python != hook_files.interpreter():
        return f"its hooks are those of another installation, {hook.python}"
    if mode == "hooks" and repository.awaits_husky and "missing" not in states.values():
        return "husky is in this project, and would lead Git past it"
    if also not in ("", "current"):
        states = {**states, "what Git would find in its configuration": also}
    alike = dict[str, list[str]]()
    for name, state in states.items():
        alike.setdefault(_WORDS.get(state, state), []).append(name)
    alike.pop("current", None)
    return "; ".join(
        f"{', '.join(names)} {'is' if len(names) == 1 else 'are'} {words}" for words, names in alike.items()
    )
