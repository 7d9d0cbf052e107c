"""Read the claims that agents' edits have taken."""

from tests.support.box import Box


def held(box: Box) -> dict[str, list[str]]:
    """Return the paths of all automatic claims, by holder."""
    claims = box.synapse("status", "--json").json()["claims"]
    found: dict[str, list[str]] = {}
    for one in claims:
        if one["task_id"].startswith("auto:"):
            found.setdefault(one["owner"], []).extend(one["paths"])
    return found
