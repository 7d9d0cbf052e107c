"""These tests run the real Git hooks, so they import the fixtures of ``tests/hooks/git``."""

from tests.hooks.git.conftest import account, bare, box, own_hub, prepared, repo, unguarded  # noqa: F401
