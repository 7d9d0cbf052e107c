"""Turn a hub's JSON document into its type."""

import msgspec

from synapse_git.base.constants import RESTART_HUB
from synapse_git.base.errors import HubUnreachable


def decode[T](document: object, kind: type[T]) -> T:
    """Validate ``document`` and convert it to the type ``kind``.

    Unknown keys, which a later release may add, are ignored. Raises: HubUnreachable.
    """
    try:
        return msgspec.convert(document, kind)
    except msgspec.ValidationError as error:
        raise HubUnreachable(
            f"the hub's reply cannot be read: {error}. To replace the hub with this version's: {RESTART_HUB}"
        ) from error
