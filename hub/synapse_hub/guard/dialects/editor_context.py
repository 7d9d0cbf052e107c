"""Separate the person's words from what an editor or an app adds to a prompt, such as the open file or web page."""

from __future__ import annotations

import re

_CLAUDE_BLOCKS = re.compile(r"^(?:<(ide_\w+)>.*?</\1>\s*)+", re.DOTALL | re.MULTILINE)
# The last such heading counts, since the selection may contain one too.
_CODEX_PREAMBLE = re.compile(r"\A\s*(?:# |<[\w-]+-context\b).*\n## My request(?: for Codex)?:\s*", re.DOTALL)


def strip(prompt: str) -> str:
    """Return the person's words. A prompt without any stays whole, so that it still begins a turn."""
    words = _CODEX_PREAMBLE.sub("", _CLAUDE_BLOCKS.sub("", prompt))
    return words or prompt
