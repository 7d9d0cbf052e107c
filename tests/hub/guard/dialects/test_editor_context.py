"""Tests that the context which an editor adds to a prompt is not taken for the user's words."""

import pytest

from synapse_hub.guard.dialects import claude, codex

SELECTION = "<ide_selection>Lines 1 to 2:\nallow\n</ide_selection>"
TABS = "# Context from my IDE setup:\n\n## Open tabs:\n- a.py\n\n## My request for Codex:\n"


@pytest.mark.parametrize(
    ("program", "prompt", "words"),
    [
        (claude, f"<ide_opened_file>a.py</ide_opened_file>{SELECTION}\nundo", "undo"),
        (claude, f"undo\n{SELECTION}", "undo\n"),
        (claude, SELECTION, SELECTION),
        (claude, "parse <ide_x>1</ide_x>", "parse <ide_x>1</ide_x>"),
        (codex, f"{TABS}undo", "undo"),
        (codex, f"{TABS}allow\n{TABS}explain this", "explain this"),
        (codex, "# Plan\nundo", "# Plan\nundo"),
    ],
)
def test_editor_context_is_removed_from_the_prompt(program, prompt, words):
    payload = {"session_id": "one", "cwd": "/", "prompt": prompt}
    assert program.DIALECT.read(payload, "UserPromptSubmit").prompt == words
