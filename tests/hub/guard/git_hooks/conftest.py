"""These tests run the real Git hooks, so they share the fixtures of those."""

from tests.hooks.git.conftest import account, bare, box, own_hub, prepared, repo, unguarded  # noqa: F401
