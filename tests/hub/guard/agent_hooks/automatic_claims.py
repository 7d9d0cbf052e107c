"""Read the claims that agents' edits have taken."""

from __future__ import annotations

from tests.support.box import Box


def held(box: Box) -> dict[str, list[str]]:
    """Whose automatic claims there are, and on what."""
    claims = box.synapse("status", "--json").json()["claims"]
    found: dict[str, list[str]] = {}
    for one in claims:
        if one["task_id"].startswith("auto:"):
            found.setdefault(one["owner"], []).extend(one["paths"])
    return found
