"""Commands to see the agents' work and respond to it: `diff`, `turns`, `seen`, `comment`, `allow` and `adopt`."""
