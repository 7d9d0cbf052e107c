"""Look up the state of Git checkouts for the hub: changed paths, moves of HEAD, the index and conflicts."""
