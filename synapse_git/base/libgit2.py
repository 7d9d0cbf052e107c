"""pygit2, loaded without the system's TLS certificates. Import it only from here.

We never use its network code. Reading the certificates takes time and memory, and where there are none, or
``SSL_CERT_FILE`` and ``SSL_CERT_DIR`` lead nowhere, a plain ``import pygit2`` fails.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping
from contextlib import contextmanager

__all__ = ["pygit2"]

# It needs a file or a directory. It would look into a directory only for a connection.
_NO_CERTIFICATES = {"SSL_CERT_FILE": os.devnull, "SSL_CERT_DIR": "/"}


@contextmanager
def _environment(variables: Mapping[str, str]) -> Iterator[None]:
    before = {name: os.environ[name] for name in variables if name in os.environ}
    os.environ.update(variables)
    try:
        yield
    finally:
        for name in variables:
            del os.environ[name]
        os.environ.update(before)


with _environment(_NO_CERTIFICATES):
    import pygit2  # noqa: TID251
