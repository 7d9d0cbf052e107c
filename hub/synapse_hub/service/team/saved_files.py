"""Read and write the JSON files in which a team's member keeps claims across a restart.

The team's owner has the claims themselves, so a file that cannot be read or written never stops the hub.
"""

import logging

import msgspec

from synapse_git.base import files

FORMAT = 1
_MAX_BYTES = 256 << 20

log = logging.getLogger("synapse_hub")


class Stored(msgspec.Struct):
    """The base of a file's contents."""

    format: int


def read[Contents: Stored](path: str, kind: type[Contents]) -> Contents | None:
    """Return the file's contents, or None if it is missing, damaged or of a later release."""
    try:
        stored = msgspec.json.decode(files.read(path, _MAX_BYTES), type=kind)
    except FileNotFoundError:
        return None
    except (OSError, msgspec.MsgspecError) as error:
        log.warning("%s cannot be read, and is ignored: %s", path, error)
        return None
    if stored.format != FORMAT:
        log.warning("%s is of a later release, and is ignored", path)
        return None
    return stored


def write(path: str, stored: Stored | None) -> bool:
    """Replace the file with one that only the user can read, or remove it for None.

    After a failure, as on a full disk, log it and return false. The caller must then try again later.
    """
    try:
        if stored:
            files.write(path, msgspec.json.encode(stored), 0o600)
        else:
            files.remove(path)
    except OSError as error:
        log.warning("%s cannot be written: %s", path, error)
        return False
    return True
