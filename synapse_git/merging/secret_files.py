"""Tell which files must not be quoted to an agent that has not asked for them."""

from __future__ import annotations

from synapse_git.history.storage.selection import Patterns, RecordingRules
from synapse_git.merging.attributes import Attributes

# Ignored files never conflict. But somebody may have forgotten to ignore one of these.
_SECRETS = (".env*", "*.env", "*.local", "*.tfvars", "*secret*", "*credential*", "*.pem", "*.key", ".npmrc", ".netrc")


def may_be_secret(root: str, path: str, attributes: Attributes) -> bool:
    """Go by its name, by the user's list for the history, and by a filter, which may encrypt it."""
    if Patterns.of(_SECRETS).covers(path) or RecordingRules.read(root).excluded.covers(path):
        return True
    return attributes.of(root, path).has_filter
