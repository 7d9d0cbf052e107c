"""Record overrides: changes that were made although the check against the claims did not allow them.

If no hub is running, a hook saves ("spools") the override in a file. `ingest` records those files later.
"""

import hashlib
import logging
import os
from collections.abc import Callable
from contextlib import suppress
from functools import cache
from pathlib import Path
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

# The format version of the files in overrides/. A file without a `format` field has version 1.
_SPOOL_FORMAT = 1
log = logging.getLogger("synapse_hub")


def keyed(command: RecordOverride, principal: str, key: str) -> Command:
    """Attach the idempotency ``key``, if any, so that the override is recorded only once. Spec: INV-CR-1."""
    if not key:
        return command
    # An override may be both sent and spooled. Leave out `spooled_at`, so that the two copies have the same digest.
    encoded = msgspec.json.encode(replace(command, spooled_at=None, paths=repo_paths.paths_to_wire(command.paths)))
    digest = hashlib.sha256(encoded).hexdigest()
    return Keyed(sender=f"{principal}/{command.agent}", verb="override", key=key, digest=digest, command=command)


def _parse_spooled(path: str, raw: bytes) -> RecordOverride:
    """Parse a spooled override, ignoring unknown fields. Raises: NewerFormat, Rejected, InvalidScope."""
    stored = parse(raw, dict[str, Any])
    formats.check(path, msgspec.convert(stored.get("format", 1), int), _SPOOL_FORMAT)
    known = {name: value for name, value in stored.items() if name in RecordOverride.__struct_fields__}
    return checked(parse(msgspec.json.encode(known), RecordOverride))


@cache
def _warn_once(text: str) -> None:
    log.warning("%s", text)


def ingest(directory: str, transact: Callable[[Command], Answered]) -> None:
    """Record the overrides that hooks saved in ``directory`` while the hub was unreachable, oldest first.

    A file is deleted only after its override is recorded. The file's name serves as the idempotency key, so an override
    that also reached the hub directly is not recorded twice.

    A file that cannot be parsed is renamed to ``NAME.rejected``. A file in a newer format is left for a newer hub.
    """
    with suppress(FileNotFoundError):
        for name in sorted(name for name in os.listdir(directory) if name.endswith(".json")):
            path = os.path.join(directory, name)
            try:
                command = _parse_spooled(path, Path(path).read_bytes())
            except formats.NewerFormat as error:
                _warn_once(str(error))
                continue
            except (Rejected, InvalidScope, msgspec.ValidationError) as error:
                log.warning("override %s cannot be read (%s); kept as %s.rejected", name, error, name)
                os.replace(path, path + ".rejected")
                continue
            keyed_command = keyed(command, of_user(os.geteuid()), name.removesuffix(".json"))
            if isinstance(transact(keyed_command).outcome, Decided):
                os.unlink(path)
