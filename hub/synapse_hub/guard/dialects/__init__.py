"""How each coding agent reports what it does, and how it wants to be answered.

Each of `PROGRAMS` has a module of its name here, which defines ``DIALECT``.
"""

from __future__ import annotations

from collections.abc import Mapping
from importlib import import_module
from typing import Any

from synapse_git.agents.programs import PROGRAMS
from synapse_hub.guard.dialects.agent_event import Dialect, UnknownSender

DIALECTS: Mapping[str, Dialect] = {name: import_module(f"{__name__}.{name}").DIALECT for name in PROGRAMS}


def dialect_of(harness: str, payload: Mapping[str, Any]) -> Dialect:
    """That of the agent which sent ``payload``: some run or import the hooks of others. Raises: UnknownSender.

    ``harness``, for which the hook was installed, decides only if the payload has the marks of no agent.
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
