"""Translate each coding agent's hook payloads into one form, and our answers into the form that it expects.

Each of `PROGRAMS` has a module of the same name here, which defines ``DIALECT``.
"""

from collections.abc import Mapping
from importlib import import_module
from typing import Any

from synapse_git.agents.programs import PROGRAMS
from synapse_hub.guard.dialects.agent_event import Dialect, UnknownSender

DIALECTS: Mapping[str, Dialect] = {name: import_module(f"{__name__}.{name}").DIALECT for name in PROGRAMS}


def dialect_of(harness: str, payload: Mapping[str, Any]) -> Dialect:
    """Return the dialect of the agent program that sent ``payload``. Raises: UnknownSender.

    ``harness`` names the program for which the hook was installed. But some programs run or import the hooks of others.
    So ``harness`` decides only if nothing in the payload identifies the sender.
    """
    if harness not in DIALECTS:
        raise UnknownSender(f"this release knows no agent called {harness!r}")
    installed_for = DIALECTS[harness]
    for dialect in DIALECTS.values():
        if dialect.has_sent(payload):
            return dialect
    for dialect in DIALECTS.values():
        if variant := dialect.variant_for(installed_for, payload):
            return variant
    return installed_for
