"""Inspect the URL of a hub (our background server) without a DNS lookup."""

import re

_LOOPBACK = re.compile(r"https://(127(\.\d+){3}|localhost|\[::1\]):\d+")


def is_loopback(url: str) -> bool:
    """Return true if ``url`` names this machine. Such a URL reaches another machine only through a tunnel."""
    return _LOOPBACK.fullmatch(url) is not None
