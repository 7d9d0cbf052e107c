"""Create and load the key and certificate by which other hubs recognise this hub.

Both are made once and stored in the hub's state directory. Hubs exchange the public parts when one joins a team.

Importing this module loads `cryptography`, which is slow. So other modules import it only when they need it, and a hub
without a team does not.
"""

import base64
import os
import ssl
from datetime import UTC, datetime
from pathlib import Path

import msgspec
from cryptography import x509
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey
from cryptography.x509.oid import NameOID

from synapse_git.base import files, texts
from synapse_git.protocol.tokens import COMMON_NAME

KEY_FILE = "identity.pem"
CERTIFICATE_FILE = "certificate.pem"
# Peers trust exactly this certificate, so it needs no expiry. These dates make it valid whatever a clock says.
_FROM, _UNTIL = datetime(2000, 1, 1, tzinfo=UTC), datetime(2200, 1, 1, tzinfo=UTC)


class Identity(msgspec.Struct, frozen=True):
    """This hub's private key and its self-signed certificate (DER). Both are stored as PEM files in ``directory``."""

    key: Ed25519PrivateKey
    certificate: bytes
    directory: str

    @property
    def public(self) -> str:
        """The public key in base64, as peers store it."""
        return _public_text(self.key)

    def server_context(self) -> ssl.SSLContext:
        """Make the TLS context for a listener with this certificate. Reads both files."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.minimum_version = ssl.TLSVersion.TLSv1_3
        # No hub resumes a TLS session, so session tickets would only add to the handshake that each member's heartbeat
        # needs.
        context.num_tickets = 0
        context.load_cert_chain(os.path.join(self.directory, CERTIFICATE_FILE), os.path.join(self.directory, KEY_FILE))
        return context


def _public_text(key: Ed25519PrivateKey) -> str:
    return base64.b64encode(key.public_key().public_bytes_raw()).decode()


def peer_entry(directory: str, *, listens: bool) -> dict[str, str]:
    """Return this hub's entry for other hubs' hub.toml: its ``key``, and its ``certificate`` if it ``listens``.

    Raises: the same errors as `load_identity`.
    """
    # Do not create the certificate before it is needed. If another key were provisioned later, the certificate would
    # not match that key.
    entry = {"key": _public_text(_load_key(directory))}
    if listens:
        entry["certificate"] = base64.b64encode(load_identity(directory).certificate).decode()
    return entry


def load_identity(directory: str) -> Identity:
    """Read the identity in ``directory``, or create it.

    Raises:
        OSError: a file cannot be written, or other users can read the key.
        ValueError: the key file holds no key.
    """
    key = _load_key(directory)
    certificate_path = os.path.join(directory, CERTIFICATE_FILE)
    if not os.path.exists(certificate_path):
        files.write(certificate_path, _certificate(key).public_bytes(serialization.Encoding.PEM), 0o600)
    certificate = x509.load_pem_x509_certificate(Path(certificate_path).read_bytes())
    return Identity(key, certificate.public_bytes(serialization.Encoding.DER), directory)


def _load_key(directory: str) -> Ed25519PrivateKey:
    path = os.path.join(directory, KEY_FILE)
    if not os.path.exists(path):
        form = serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
        files.write(path, Ed25519PrivateKey.generate().private_bytes(*form), 0o600)
    if os.lstat(path).st_mode & 0o77:
        raise OSError(f"other users can read {path}. Fix it: chmod 600 {texts.shell(path)}")
    key = serialization.load_pem_private_key(Path(path).read_bytes(), None)
    if not isinstance(key, Ed25519PrivateKey):
        raise ValueError(f"{path} holds no Ed25519 key")
    return key


def public_key(text: str) -> Ed25519PublicKey:
    """Parse a key in the form of `Identity.public`. Raises: ValueError."""
    return Ed25519PublicKey.from_public_bytes(base64.b64decode(text, validate=True))


def _certificate(key: Ed25519PrivateKey) -> x509.Certificate:
    name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, COMMON_NAME)])
    builder = x509.CertificateBuilder(
        issuer_name=name,
        subject_name=name,
        public_key=key.public_key(),
        serial_number=x509.random_serial_number(),
        not_valid_before=_FROM,
        not_valid_after=_UNTIL,
    )
    return builder.add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True).sign(key, None)
