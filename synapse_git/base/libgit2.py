"""Load pygit2 without the system's TLS certificates. Always import pygit2 from this module.

We never use pygit2's network code, and reading the certificates takes time and memory. A plain ``import pygit2`` even
fails if the system has no certificates, or if ``SSL_CERT_FILE`` and ``SSL_CERT_DIR`` name paths that do not exist.
"""

import os
from collections.abc import Iterator, Mapping
from contextlib import contextmanager

__all__ = ["pygit2"]

# libgit2 requires a certificate file or directory. It would read the directory only when it opens a connection.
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
