"""Tell text from binary content, by our own rule and by Git's."""

from typing import TypeGuard

_BYTES_THAT_GIT_CHECKS = 8000


def is_text(content: bytes | None) -> TypeGuard[bytes]:
    """Return true if ``content`` is present and has no NUL anywhere, so that we can handle it line by line."""
    return content is not None and b"\0" not in content


def is_binary_to_git(content: bytes) -> bool:
    """Return true if Git's diff and merge take ``content`` for binary. They look for a NUL only near the start."""
    return b"\0" in content[:_BYTES_THAT_GIT_CHECKS]
