"""Load rarely used modules on first use, also where a library imports them. Most of a command's time goes to imports.

`importlib.util.LazyLoader` is of no help: ``import`` reads the module's ``__spec__``, which loads it.
"""

from __future__ import annotations

import importlib
import os
import sys
import typing
from threading import Lock
from types import ModuleType

# `claim`, `diff` or `turns` imports these and does not use them. None is a package, and nobody sets their attributes.
DEFERRED = (
    *("array", "inspect", "platform", "shutil", "tempfile", "textwrap", "typing_extensions"),
    *("msgspec.inspect", "msgspec.toml", "msgspec.yaml"),
    *("synapse_git.agents.running_calls", "synapse_git.agents.unchecked_calls"),
    *("synapse_git.base.durations", "synapse_git.base.processes", "synapse_git.base.read_access"),
    *("synapse_git.base.trusted_programs", "synapse_git.base.watchdog"),
    *("synapse_git.changes.index_lock", "synapse_git.changes.renames", "synapse_git.changes.turn_review"),
    *("synapse_git.changes.json_commas", "synapse_git.changes.separation", "synapse_git.changes.whereabouts"),
    *(
        "synapse_git.cli.common.path_display",
        "synapse_git.history.storage.damage",
        "synapse_git.history.lines.line_order",
    ),
    *("synapse_git.history.storage.moved_repository", "synapse_git.history.storage.turns"),
    *("synapse_git.repo.git_confinement", "synapse_git.repo.guard_settings", "synapse_git.repo.refs"),
    "synapse_git.repo.uncommitted",
)

_removal = Lock()


class _Placeholder(ModuleType):
    """Stays in the namespaces of the modules that imported it, and forwards to the real module."""

    def __getattr__(self, attribute: str) -> object:
        if attribute == "__path__":  # `from … import` asks whether it is a package
            raise AttributeError(attribute)
        return getattr(_load(self.__name__), attribute)


def install() -> None:
    """From now on, importing one of `DEFERRED` does not load it. Reading one of its attributes does."""
    for name in DEFERRED:
        if name not in sys.modules:
            sys.modules[name] = placeholder = _Placeholder(name)
            vars(placeholder).update(SHORTCUTS.get(name, {}))


def _load(name: str) -> ModuleType:
    with _removal:
        if isinstance(sys.modules.get(name), _Placeholder):
            del sys.modules[name]
    return importlib.import_module(name)


def _cleandoc(text: str) -> str:
    is_clean = text.isprintable() and not text.startswith(" ")
    return text if is_clean else str(_load("inspect").cleandoc(text))


SHORTCUTS: dict[str, dict[str, object]] = {
    "inspect": {"cleandoc": _cleandoc},  # click, for each option's help
    "platform": {"system": lambda: os.uname().sysname},  # uuid, before Python 3.13
    "typing_extensions": {  # msgspec
        "get_type_hints": lambda *given, **named: _load("typing_extensions").get_type_hints(*given, **named),
        "NotRequired": typing.NotRequired,
        "Required": typing.Required,
    },
}
"""Equivalents of the few attributes that libraries read while they are imported. Reading these loads nothing."""
