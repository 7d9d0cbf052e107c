"""Whoever runs Git can override a refusal, by giving a reason that goes into the journal."""

from __future__ import annotations

from collections.abc import Mapping

VARIABLE = "SYNAPSE_OVERRIDE"


def reason(env: Mapping[str, str]) -> str:
    """Return why a change is to go in despite a refusal; '' if no reason is given, or a blank one."""
    return env.get(VARIABLE, "").strip()
