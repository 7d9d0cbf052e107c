"""Send requests in the name of a test's own member, with the key in its state directory."""

from synapse_hub import hub_config
from synapse_hub.peers.identity import load_identity
from synapse_hub.peers.peer_client import PeerClient
from synapse_hub.peers.signatures import Signer


class _NoJournal:
    """A stub for a member that does not remember how far it has seen its owner's journal."""

    def heard_of(self, peer):
        return ""

    def note_stamp(self, peer, stamp):
        pass

    check = note_stamp


def client_of(state, owner, name=""):
    """Return a client for the peer ``owner`` that signs with the key in the state directory ``state``.

    With ``name``, it signs as that member, which the owner must know by the same key.
    """
    file = hub_config.read(str(state))
    return PeerClient(Signer(name or file.id, load_identity(str(state)).key), owner, file.peers[owner], _NoJournal())
