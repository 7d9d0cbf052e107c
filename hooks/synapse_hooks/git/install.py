"""Put the guard into a repository, take it out again, and see how it stands.

Hooks go beside those that are there where Git looks into the repository's own directory; where ``core.hooksPath`` sends
it elsewhere, or is about to, they go into the user's data directory (`stand_ins`).
"""

from __future__ import annotations

import os
import re
import shutil
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any

from synapse_git.base import files, repo_paths
from synapse_git.base.errors import CheckoutError, SynapseError
from synapse_git.repo import checkout, checkout_ids, lfs
from synapse_hooks.git import hook_config, hook_files, stand_ins
from synapse_hooks.git.hook_files import Hook

_MANIFEST_BYTES = 1_048_576
# The settings of pre-commit and lefthook, which refuse to install their hooks where core.hooksPath is set.
_REFUSE_HOOKS_PATH = re.compile(r"\.pre-commit-config\.yaml|\.?lefthook\.(ya?ml|toml|jsonc?)")


class Repository:
    """``root``: the checkout it was found from; ``hooks_dir``: where Git looks unless ``core.hooksPath`` is set."""

    __slots__ = ("common_dir", "config", "env", "hooks_dir", "root", "stand_ins")

    def __init__(self, cwd: str, env: Mapping[str, str]) -> None:
        """Raises: CheckoutError, if there is none around ``cwd``."""
        found = checkout.locate(cwd, env)
        self.root = found.root
        self.common_dir = found.common_dir
        self.env = env
        with suppress(SynapseError):  # then another hub is to grant from now on
            self.env = checkout_ids.env_for_hub(env, found.common_dir)
        self.hooks_dir = found.common_dir + "/hooks"
        self.config = found.common_dir + "/config"
        self.stand_ins = stand_ins.of(found.common_dir, self.env) or stand_ins.new(self.env)

    @property
    def awaits_husky(self) -> bool:
        """Does the project carry husky, which sets ``core.hooksPath`` whenever the project's packages are installed?"""
        try:
            if any(map(_REFUSE_HOOKS_PATH.fullmatch, os.listdir(self.root))):
                return False
            manifest = files.read(self.root + "/package.json", _MANIFEST_BYTES)
            return b'"husky"' in manifest or os.path.isdir(self.root + "/.husky")
        except OSError:
            return os.path.isdir(self.root + "/.husky")

    def needs_stand_ins(self) -> bool:
        """Can our hooks not go into the repository's own directory, for all worktrees?"""
        # The include is there before husky sets the key, and then counts for more.
        return bool(self.displaced(everywhere=True)) or self.awaits_husky or self.shares_hooks_dir

    @property
    def shares_hooks_dir(self) -> bool:
        """Is it a link? Then other repositories may use it, which have asked for no guard."""
        return os.path.islink(self.hooks_dir)

    def hooks(self) -> list[Hook]:
        """In the repository's own directory, as far as we care."""
        return (
            [Hook(self.hooks_dir, name, self.env) for name in hook_files.OURS] if os.path.isdir(self.hooks_dir) else []
        )

    def displaced(self, *, everywhere: bool = False) -> str:
        """The directory that ``core.hooksPath`` names, ours aside; '' if it names none.

        ``everywhere``: what a single worktree has set for itself does not count.
        """
        ours, found = self.stand_ins.directory, hook_config.settings(self.root, self.env)
        others = [path for scope, path in found if path != ours and not (everywhere and scope == "worktree")]
        return os.path.join(self.root, others[-1]) if others else ""

    def mode(self) -> str:
        """Where Git finds its hooks here: ``include``, ``hooks``, or '' for a directory that is not ours to fill."""
        found = hook_config.settings(self.root, self.env)
        if not found:
            return "hooks"
        return "include" if found[-1][1] == self.stand_ins.directory else ""

    def directory(self, mode: str) -> str:
        """The directory of hooks that belongs to a `mode`."""
        return {"hooks": self.hooks_dir, "include": self.stand_ins.directory}.get(mode) or self.displaced()

    def others(self) -> list[str]:
        """The hooks that ours stand in for where ``core.hooksPath`` leads to them, as they are called."""
        displaced = self.displaced() or self.hooks_dir
        real = _scripts_of(displaced)
        paths = [f"{displaced}/{name}" for name in hook_files.EVERY if os.path.isfile(f"{real}/{name}")]
        return [path for path in paths if shutil.which(path) and not hook_files.read(path)]

    def has_lfs_hook(self) -> bool:
        """Does the pre-push hook that Git would run without us upload the content of Git LFS?"""
        hook = f"{_scripts_of(self.displaced() or self.hooks_dir)}/pre-push"
        return lfs.uploads(hook) or lfs.uploads(hook + ".legacy")  # pre-commit runs what it has moved there

    def include(self, config: str, file: str) -> bool:
        """Make ``file`` this installation's include in ``config``; was that a change?"""
        return hook_config.switch_on(config, file, hook_config.of_other_sides(config, self.env))

    def exclude(self, config: str) -> bool:
        """Remove this installation's include from ``config``; was that a change?"""
        return hook_config.switch_off(config, hook_config.of_other_sides(config, self.env))

    def hooks_of_other_sides(self) -> list[str]:
        """Ours in the repository's own directory that a container or a host still runs, if it has no core.hooksPath."""
        shared = [hook.name for hook in self.hooks() if hook_files.read(hook.path) and len(hook.sides()) > 1]
        return shared if shared and self.displaced() else []

    def strict(self) -> bool:
        """Was the guard asked to refuse plumbing as well? The first release did so everywhere."""
        found = hook_files.read(f"{self.hooks_dir}/{hook_files.STRICT}")
        return found is not None and found.version != "1"


def _scripts_of(hooks_dir: str) -> str:
    """Husky has a stub for every hook, which starts the one beside its directory if that is there."""
    return os.path.dirname(hooks_dir) if os.path.isfile(hooks_dir + "/h") else hooks_dir


def install(cwd: str, env: Mapping[str, str], *, strict: bool = False, keep_unused: bool = False) -> dict[str, Any]:
    """Guard the repository around ``cwd`` in all its worktrees; what was done, as a JSON document.

    ``strict``: plumbing is refused as well; a guard that is strict stays so.
    ``keep_unused``: update the hooks that only an earlier release needed, instead of deleting them. A running Git
    command fails if a hook disappears just after Git has found it.
    The document has ``mode`` (`Repository.mode`), ``hooks_dir``, ``written`` (files), ``chained`` (hooks of others),
    ``changed``, ``strict``, ``silenced`` (what ``core.hooksPath`` names if that is no directory, such as /dev/null),
    ``stranded`` (hooks of others that stay in a directory of ours where Git no longer looks).

    Raises: CheckoutError, where it cannot be guarded; the text says what to do.
    """
    repository = Repository(cwd, env)
    strict = strict or repository.strict()
    names = (*hook_files.USUAL, *((hook_files.STRICT,) if strict else ()))
    stranded = []
    with hook_files.locked(repository.common_dir):
        repository = Repository(cwd, env)  # whoever held the lock may have made its stand-ins
        own_files = [config for config in stand_ins.config_files(repository.common_dir) if config != repository.config]
        including = [config for config in own_files if _sets_hooks_path(repository, config)]
        if repository.needs_stand_ins():
            including.insert(0, repository.config)
        written = _include(repository, including, strict=strict) if including else []
        if repository.config in including:
            beside = names[-1:] if strict and not repository.shares_hooks_dir else ()
            written += _put_beside(repository, (*beside, *repository.hooks_of_other_sides()))
        else:
            stranded = [] if including else _remove_stand_ins(repository, repository.hooks_dir)
            if keep_unused:
                names += tuple(hook.name for hook in repository.hooks() if hook_files.read(hook.path))
            written += _put_beside(repository, names)
            written += _configure(repository)
        written += [config for config in own_files if config not in including and repository.exclude(config)]
    mode = repository.mode()
    if not mode:
        raise CheckoutError(
            f"core.hooksPath still points to {repository.displaced()}. "
            "See where it is set: git config --show-origin --get-all core.hooksPath"
        )
    return {**_report(repository, mode, written), "strict": strict, "stranded": stranded}


def pin(cwd: str, env: Mapping[str, str]) -> None:
    """Make the guard outlast a change of ``core.hooksPath`` in the repository's configuration.

    Our include goes last, so its value wins, and the stand-ins look up the project's directory when they run.
    `install` takes it out again if it is not needed. Raises: CheckoutError, OSError.
    """
    with hook_files.locked(checkout.locate(cwd, env).common_dir):
        repository = Repository(cwd, env)
        _include(repository, (), strict=repository.strict())
        repository.include(repository.config, repository.stand_ins.config)


def uninstall(cwd: str, env: Mapping[str, str]) -> dict[str, Any]:
    """Leave the repository around ``cwd`` as if it had never been guarded; what was done, as `install` says it.

    Its ids stay, which claims go by.

    Raises: CheckoutError, where something cannot be written.
    """
    repository = Repository(cwd, env)
    mode = repository.mode()
    with hook_files.locked(repository.common_dir):
        including = stand_ins.config_files(repository.common_dir)
        written = _put_beside(repository, ())
        stranded = _remove_stand_ins(repository, repository.displaced() or repository.hooks_dir)
        written += filter(hook_config.switch_off, including)
    return {**_report(repository, mode, written), "chained": [], "stranded": stranded}


def _report(repository: Repository, mode: str, written: list[str]) -> dict[str, Any]:
    kept = [hook.path for hook in repository.hooks() if hook.chained()] if mode == "hooks" else []
    chained = kept
    if mode == "include":
        chained = repository.others() + [hook.path for hook in repository.stand_ins.hooks() if hook.chained()]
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
    hook_files.sync_links(repository.hooks_dir)
    return written


def _sets_hooks_path(repository: Repository, config: str) -> bool:
    """A worktree whose own configuration sets ``core.hooksPath`` needs an include of its own."""
    return any(value != repository.stand_ins.directory for value in hook_config.in_file(config, repository.env))


def _remove_stand_ins(repository: Repository, destination: str) -> list[str]:
    """Hooks of other tools move to ``destination``, unless other repositories may use that. Returns those that stay."""
    if repository.stand_ins.belongs_to_another(repository.common_dir):
        return []
    places = map(os.path.realpath, (repository.root, repository.common_dir))
    is_own = any(repo_paths.covers(place, os.path.realpath(destination)) for place in places)
    return repository.stand_ins.remove(destination if is_own else "")


def _configure(repository: Repository) -> list[str]:
    """Have the repository's configuration name hooks where Git looks for them there too; what was written."""
    wanted, env = hook_config.configured_config(repository.env), repository.env
    if hook_config.included(repository.config) == wanted:
        return hook_config.write_configured(env)
    if hook_config.git_reads_hooks(env):
        written = hook_config.write_configured(env)
        return written + [repository.config] * repository.include(repository.config, wanted)
    return [repository.config] if repository.exclude(repository.config) else []


def _include(repository: Repository, configs: Sequence[str], *, strict: bool) -> list[str]:
    """Have each of ``configs`` end with the include, unless what it says amounts to that; what was written."""
    wanted = {*map(os.path.basename, repository.others())}
    if strict:
        wanted.add(hook_files.STRICT)
    names = [name for name in hook_files.EVERY if name in wanted or name not in hook_files.FREQUENT]
    own = repository.stand_ins = repository.stand_ins.for_repository(repository.common_dir)
    written = own.write(repository.common_dir, names)
    for config in configs:
        values = hook_config.in_file(config, repository.env)
        if values[-1:] != [own.directory] and repository.include(config, own.config):
            written.append(config)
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
    hooks = {"hooks": repository.hooks(), "include": repository.stand_ins.hooks()}.get(mode, [])
    found |= {hook.name: hook.state() for hook in hooks if hook.name in found}
    return found


def _configured(repository: Repository) -> str:
    env = repository.env
    if not hook_config.git_reads_hooks(env):
        return ""
    if hook_config.included(repository.config) not in (hook_config.configured_config(env), repository.stand_ins.config):
        return "missing"
    here, text = hook_config.configured_directory(env), hook_files.text(env)
    found = [hook_files.state(f"{here}/{name}", text) for name in hook_files.DECISIVE]
    return next((state for state in found if state != "current"), "current")


def _complaint(
    repository: Repository, mode: str, states: Mapping[str, str], also: str, hook: hook_files.HookFile | None
) -> str:
    if not mode:
        judged = "nothing is checked"
        if also in ("current", "outdated"):
            judged = "hooks in Git's configuration still check commits"
        return f"core.hooksPath points to {repository.displaced()}; {judged}"
    if all(state == "missing" for state in states.values()):
        return "not installed"
    if hook and not hook.works:
        return f"its hooks start a program that is gone, {hook.python}"
    if hook and hook.python != hook_files.interpreter():
        return f"its hooks are those of another installation, {hook.python}"
    if mode == "hooks" and repository.awaits_husky and "missing" not in states.values():
        return "husky is in this project, and would bypass the guard"
    if mode == "include" and repository.stand_ins.belongs_to_another(repository.common_dir):
        return "it shares its hooks with another repository"
    if mode == "include" and not repository.displaced() and not repository.needs_stand_ins():
        return "only the guard still sets core.hooksPath, which keeps pre-commit and lefthook from installing"
    if also == "missing" and set(states.values()) == {"current"}:
        return "they work, but this Git can also run them from its configuration, where no other tool displaces them"
    if also not in ("", "current"):
        states = {**states, "what Git would find in its configuration": also}
    alike = dict[str, list[str]]()
    for name, state in states.items():
        alike.setdefault(_WORDS.get(state, state), []).append(name)
    alike.pop("current", None)
    return "; ".join(
        f"{', '.join(names)} {'is' if len(names) == 1 else 'are'} {words}" for words, names in alike.items()
    )
