"""Define the tokens that `team invite` prints.

A token consists of the fingerprint of the certificate of the team's owner, and a random secret. So whoever has the
token can recognise the owner before sending the secret, and needs no certificate authority.
"""

import base64
import binascii
import hashlib
import secrets

SECRET_BYTES = 16
_FINGERPRINT_BYTES = 32

COMMON_NAME = "synapse hub"
"""The subject of every hub's certificate."""


def make_token(certificate: bytes, secret: bytes) -> str:
    return base64.urlsafe_b64encode(hashlib.sha256(certificate).digest() + secret).decode().rstrip("=")


def read_token(token: str) -> tuple[bytes, bytes]:
    """Split a token into the certificate's fingerprint and the secret. Raises: ValueError."""
    try:
        raw = base64.urlsafe_b64decode(token + "=" * (-len(token) % 4))
    except binascii.Error as error:
        raise ValueError("a character is missing, or one too many") from error
    if len(raw) != _FINGERPRINT_BYTES + SECRET_BYTES:
        raise ValueError("it has the wrong length")
    return raw[:_FINGERPRINT_BYTES], raw[_FINGERPRINT_BYTES:]


def matches_certificate(fingerprint: bytes, certificate: bytes) -> bool:
    """Return true if ``fingerprint`` is the hash of this certificate."""
    return secrets.compare_digest(hashlib.sha256(certificate).digest(), fingerprint)
