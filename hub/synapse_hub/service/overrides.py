"""Record changes that went in against a verdict, also those that hooks spooled while no hub was running."""

from __future__ import annotations

import hashlib
import logging
import os
from collections.abc import Callable
from contextlib import suppress
from functools import cache
from typing import Any

import msgspec
from msgspec.structs import replace

from synapse_git.base import repo_paths
from synapse_git.base.errors import InvalidScope
from synapse_hub.core.commands import Command, Keyed, RecordOverride
from synapse_hub.core.refusals import Decided, Rejected
from synapse_hub.journal import formats
from synapse_hub.service.callers import of_user
from synapse_hub.service.fields import checked
from synapse_hub.service.json_bodies import parse
from synapse_hub.writer import Answered

# Of the files in overrides/. One without the field `format` has format 1.
_SPOOL_FORMAT = 1
log = logging.getLogger("synapse_hub")


def keyed(command: RecordOverride, principal: str, key: str) -> Command:
    """Wrap an override in its idempotency key, if any. A sent and a spooled copy are equal. Spec: INV-CR-1."""
    if not key:
        return command
    said = msgspec.json.encode(replace(command, spooled_at=None, paths=repo_paths.paths_to_wire(command.paths)))
    digest = hashlib.sha256(said).hexdigest()
    return Keyed(sender=f"{principal}/{command.agent}", verb="override", key=key, digest=digest, command=command)


def _spooled(path: str, raw: bytes) -> RecordOverride:
    """Parse a spooled override, ignoring unknown fields. Raises: NewerFormat, Rejected, InvalidScope."""
    stored = parse(raw, dict[str, Any])
    formats.check(path, msgspec.convert(stored.get("format", 1), int), _SPOOL_FORMAT)
    known = {name: value for name, value in stored.items() if name in RecordOverride.__struct_fields__}
    return checked(parse(msgspec.json.encode(known), RecordOverride))


@cache
def _warn_once(text: str) -> None:
    log.warning("%s", text)


def ingest(directory: str, transact: Callable[[Command], Answered]) -> None:
    """Record the overrides that hooks left in ``directory`` while no hub could be asked, oldest first.

    A file goes when it is on record, never before. Each goes by its name as it would by an idempotency key: what the
    hub was told as well is not recorded again. A file that cannot be understood is kept as ``….rejected``.
    One of a newer format stays as it is, for a newer hub.
    """
    with suppress(FileNotFoundError):
        for name in sorted(name for name in os.listdir(directory) if name.endswith(".json")):
            path = os.path.join(directory, name)
            try:
                with open(path, "rb") as file:
                    command = _spooled(path, file.read())
            except formats.NewerFormat as error:
                _warn_once(str(error))
                continue
            except (Rejected, InvalidScope, msgspec.ValidationError) as error:
                log.warning("override %s cannot be read (%s); kept as %s.rejected", name, error, name)
                os.replace(path, path + ".rejected")
                continue
            once = keyed(command, of_user(os.geteuid()), name.removesuffix(".json"))
            if isinstance(transact(once).outcome, Decided):
                os.unlink(path)
