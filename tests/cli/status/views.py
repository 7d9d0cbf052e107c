"""Read what `status`, the overview and the read-only page show."""

import http.client
from urllib.parse import urlsplit

from synapse_git.client import hub_client
from tests.support.box import Box


def link(box: Box) -> str:
    """Return a new link to the read-only web page."""
    return str(box.done("synapse-git", "web", "--no-browser", "--read-only").strip())


def fetch(url: str, **headers: str) -> tuple[int, str, str]:
    """Send a GET request, and return the response's status, cookie and body."""
    place = urlsplit(url)
    line = http.client.HTTPConnection(str(place.hostname), place.port, timeout=10)
    line.request("GET", f"{place.path}?{place.query}", headers=headers)
    answer = line.getresponse()
    found = answer.status, (answer.getheader("set-cookie") or "").partition(";")[0], answer.read().decode()
    line.close()
    return found


def overview(box):
    return hub_client.query(box.env, "/v2/overview").document


def waiting(box):
    """Return the (waiter, holder) pairs that the hub's overview shows."""
    agents = (*worktree["agents"] for worktree in overview(box)["worktrees"])
    return {(agent["name"], wait["for"]) for agent in agents for wait in agent["waits"]}


def status(box):
    return box.synapse("status", "--json").json()


def waits(box):
    """Return the (waiter, holder) pairs that `status --json` lists under "waits"."""
    return {(wait["agent"], wait["for"]) for wait in status(box)["waits"]}
