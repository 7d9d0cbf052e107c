"""Facts about the URL of a hub that need no name lookup."""

from __future__ import annotations

import re

_LOOPBACK = re.compile(r"https://(127(\.\d+){3}|localhost|\[::1\]):\d+")


def is_loopback(url: str) -> bool:
    """Does ``url`` name this machine? Then another machine's hub is behind it only through a tunnel."""
    return _LOOPBACK.fullmatch(url) is not None
