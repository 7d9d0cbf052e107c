"""Tokens that admit machines to a team, and the owner's record of them.

A token is the fingerprint of the owner's certificate and a random secret. Only a hash of the secret is stored.

Invitations are in neither the journal nor a backup. A restore would revive revoked tokens, and an older standby stops
at an event that it does not know.
"""

from __future__ import annotations

import base64
import binascii
import hashlib
import logging
import os
import secrets
from collections.abc import Callable
from typing import TYPE_CHECKING

import msgspec

from synapse_git.base import files

if TYPE_CHECKING:
    from synapse_hub.team.standby_hubs import OwnerHubs

FILE = "invitations.json"
_FORMAT = 1
_SECRET_BYTES = 16
_FINGERPRINT_BYTES = 32

log = logging.getLogger("synapse_hub")


def read_token(token: str) -> tuple[bytes, bytes]:
    """Split a token into the certificate's fingerprint and the secret. Raises: ValueError."""
    try:
        raw = base64.urlsafe_b64decode(token + "=" * (-len(token) % 4))
    except binascii.Error as error:
        raise ValueError("a character is missing, or one too many") from error
    if len(raw) != _FINGERPRINT_BYTES + _SECRET_BYTES:
        raise ValueError("it has the wrong length")
    return raw[:_FINGERPRINT_BYTES], raw[_FINGERPRINT_BYTES:]


def matches_certificate(fingerprint: bytes, certificate: bytes) -> bool:
    """Does ``fingerprint`` come from this certificate?"""
    return secrets.compare_digest(_digest(certificate), fingerprint)


def _digest(data: bytes) -> bytes:
    return hashlib.sha256(data).digest()


class OpenInvitation(msgspec.Struct, frozen=True):
    """A stored invitation. A transfer changes the ``term`` and so ends it. ``used_by``: the joiners' public keys."""

    namespace: str
    term: int
    expires_at: float
    uses: int
    used_by: frozenset[str] = frozenset()


class _Marker(msgspec.Struct):
    format: int


class _Stored(_Marker):
    # By the hash of the secret.
    invitations: dict[str, OpenInvitation]


class Invitations:
    """The open invitations: in the state directory, or in the database that this hub shares with its standbys.

    Methods block, and the caller holds the team's lock. They raise OSError, StoreError, and ValueError for a newer
    format.
    """

    def __init__(self, directory: str, owners: OwnerHubs | None, now: Callable[[], float]) -> None:
        self._path = os.path.join(directory, FILE)
        self._owners = owners
        self._now = now

    def issue(self, invitation: OpenInvitation, certificate: bytes) -> str:
        """Store the invitation, and return its token."""
        secret = secrets.token_bytes(_SECRET_BYTES)
        self._save(self._load() | {_digest(secret).hex(): invitation})
        return base64.urlsafe_b64encode(_digest(certificate) + secret).decode().rstrip("=")

    def find(self, secret: bytes) -> OpenInvitation | None:
        """The invitation of a token, unless it is used up, expired or revoked."""
        return self._load().get(_digest(secret).hex())

    def use(self, secret: bytes, key: str) -> None:
        """Count the hub with this public key. One that joins twice counts once."""
        stored, name = self._load(), _digest(secret).hex()
        if invitation := stored.get(name):
            stored[name] = msgspec.structs.replace(invitation, used_by=invitation.used_by | {key})
            self._save(stored)

    def revoke(self, namespace: str, used_by: str = "") -> int:
        """End the namespace's invitations, or only those that the hub with that key has used. Returns their number."""
        stored = self._load()
        kept = {}
        for name, invitation in stored.items():
            if invitation.namespace != namespace or (used_by and used_by not in invitation.used_by):
                kept[name] = invitation
        if kept != stored:
            self._save(kept)
        return len(stored) - len(kept)

    def _load(self) -> dict[str, OpenInvitation]:
        content = self._read()
        if not content:
            return {}
        try:
            if msgspec.json.decode(content, type=_Marker).format > _FORMAT:
                raise ValueError(f"{FILE} was written by a newer synapse-git. Upgrade synapse-git on this machine")
            stored = msgspec.json.decode(content, type=_Stored).invitations
        except (msgspec.MsgspecError, UnicodeDecodeError) as error:
            log.warning("%s is damaged, so its invitations have ended: %s", FILE, error)
            return {}
        return {name: invitation for name, invitation in stored.items() if self._is_open(invitation)}

    def _is_open(self, invitation: OpenInvitation) -> bool:
        return invitation.expires_at > self._now() and len(invitation.used_by) < invitation.uses

    def _read(self) -> bytes:
        # The file still counts when the journal has just moved into a database.
        if self._owners and (shared := self._owners.read_file(FILE)):
            return shared
        try:
            with files.open_file(self._path) as file:
                return file.read()
        except FileNotFoundError:
            return b""

    def _save(self, invitations: dict[str, OpenInvitation]) -> None:
        content = msgspec.json.encode(_Stored(_FORMAT, invitations))
        if self._owners:
            self._owners.write_file(FILE, content)
            files.remove(self._path)
        else:
            files.write(self._path, content, 0o600)
