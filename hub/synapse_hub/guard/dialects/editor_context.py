"""Separate the user's words from what an editor or an app adds to a prompt, such as the open file or web page."""

import re

# Matches blocks such as `<ide_selection>…</ide_selection>` at the start of a line.
_CLAUDE_BLOCKS = re.compile(r"^(?:<(ide_\w+)>.*?</\1>\s*)+", re.DOTALL | re.MULTILINE)
# Matches everything up to the heading `## My request:` or `## My request for Codex:`. The match extends to the last
# such heading, because the text that is selected in the editor may contain that heading too.
_CODEX_PREAMBLE = re.compile(r"\A\s*(?:# |<[\w-]+-context\b).*\n## My request(?: for Codex)?:\s*", re.DOTALL)


def strip(prompt: str) -> str:
    """Return only the user's words from the prompt.

    If nothing would be left, return the whole prompt, because an empty prompt would not start a new turn.
    """
    words = _CODEX_PREAMBLE.sub("", _CLAUDE_BLOCKS.sub("", prompt))
    return words or prompt
