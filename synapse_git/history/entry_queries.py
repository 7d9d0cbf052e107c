"""The name under which the guard asks for recent removals."""

from synapse_git.history.store import Store

removals_since = Store.removals_since
