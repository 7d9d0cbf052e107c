"""The watcher is tested on the same repositories as the history that it keeps."""

from tests.history.conftest import place  # noqa: F401
