"""A team whose member reaches the owner through a `Proxy`."""

from contextlib import contextmanager

from tests.hub.team.hosts import Host, join, origin, start_team
from tests.hub.team.proxy import Proxy


@contextmanager
def far_pair(box, root):
    """Yield the owner a, the member b, and the proxy between them."""
    upstream = origin(box)
    with Host(root, "a") as owner, Host(root, "b") as member:
        for host in (owner, member):
            host.clone(upstream)
        url, token = start_team(owner, "--edits", "warn")
        with Proxy(int(url.rpartition(":")[2])) as link:
            joined = join(member, f"https://127.0.0.1:{link.port}", token)
            assert joined.code == 0, joined.text
            yield owner, member, link
