"""Read ``SYNAPSE_OVERRIDE``, with which whoever runs Git can override a refusal. Its value is logged as the reason."""

from collections.abc import Mapping

VARIABLE = "SYNAPSE_OVERRIDE"


def reason(env: Mapping[str, str]) -> str:
    """Return the reason for overriding a refusal, or '' if the variable is unset or blank."""
    return env.get(VARIABLE, "").strip()
