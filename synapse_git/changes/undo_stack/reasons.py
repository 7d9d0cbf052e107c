"""Phrase the messages about an undo that the command line and the review page share.

The messages name turns (a turn is an agent's work on one prompt), and say why a change cannot be undone.
"""

from collections.abc import Sequence

from synapse_git.base import path_lists, texts
from synapse_git.changes.undo.request import MAX_CHANGED_LINES, KeptChange, UndoResult
from synapse_git.history.lines.writers import YOU
from synapse_git.history.storage.turns import Turn

TOO_LARGE = f"That is too large: one undo takes at most {MAX_CHANGED_LINES:,} changed lines. Undo it by folder."

_PROMPT_CHARACTERS = 60
_QUOTED_PROMPTS = 8
_NAMED_FILES = 20
_TEXT_BY_REASON = {
    "unconfirmed": "it changed during a call that may not have run yet. Try again later, or add --force",
    "inherited": "some of it is adopted. If an ended session wrote that, name the file; otherwise ask the user",
    "no_copy": "the history has no copy of it (too large, or excluded). To undo it permanently, add --force",
    "conflict": "it has an unresolved conflict",
    "committed": "the change is committed",
    "submodule": "it is a submodule",
    "written_again": "its lines were since removed and rewritten, for example by a stash or a later turn",
}


def numbered(numbers: Sequence[int]) -> str:
    """Name turns by their numbers, which must be ascending.

    >>> numbered([2]), numbered([2, 3, 4]), numbered([2, 3, 5])
    ('turn 2', 'turns 2 to 4', 'turns 2, 3 and 5')
    """
    *others, last = numbers
    if not others:
        return f"turn {last}"
    if last - others[0] == len(others) > 1:
        return f"turns {others[0]} to {last}"
    return f"turns {', '.join(map(str, others))} and {last}"


def quoted(turn: Turn, writer: str = "") -> str:
    """Name a turn and quote its prompt, as in ``turn 2 of claude-1 ("add a limit")``.

    Pass a subagent as ``writer`` if only that subagent's part of the turn is meant.
    """
    return all_quoted([turn], writer or turn.agent)


def all_quoted(some: Sequence[Turn], writer: str) -> str:
    """Name one or more turns, given oldest first, and quote their prompts."""
    name = f"{numbered([turn.number for turn in some])} of {texts.safe(writer)}"
    prompts = [f'"{texts.safe(turn.prompt, most=_PROMPT_CHARACTERS)}"' for turn in some if turn.prompt]
    return f"{name} ({texts.few(prompts, _QUOTED_PROMPTS)})" if prompts else name


def explain(place: KeptChange, writer: str, reader: str = "") -> str:
    """Say why the undo of ``writer``'s changes leaves this change in place.

    ``reader`` is the agent that will read the text, or '' for the user.
    """
    detail = texts.safe(place.detail, most=None)
    if place.why == "unverified":
        return f"{detail}. Edit it by hand, or add --force and check the result"
    if place.why == "shared":
        return f"some of it is also by {_name_other_writers(place, writer, reader) or 'somebody else'}"
    if place.why != "built_on":
        return _TEXT_BY_REASON.get(place.why, detail)
    sentence = f"{_describe_blocking_edit(place, writer, reader)} depends on what would be undone"
    # `place.turns` are the agent's own later turns that have built on the change.
    if place.turns:
        sentence = f"{_name_other_writers(place, writer, reader)} built on it here"
    return f"{sentence} ({detail})" if detail else sentence


def about_guesses(paths: Sequence[str], writer: str) -> str:
    """Warn that the user may have saved these files while the agent's command ran."""
    return (
        f"{_listed(paths)} changed while a command of {texts.safe(writer)} ran. "
        "If you saved there at that moment, some of it may be yours."
    )


def about_new_ignored(outcome: UndoResult, reader: str = "") -> list[str]:
    """Name the new ignored files that an undo leaves, and the files that Git no longer ignores.

    ``reader`` is the agent that will read the text, or '' for the user.
    """
    sentences = []
    if outcome.new_ignored:
        sentences.append(f"New files that Git ignores stay: {_listed(outcome.new_ignored)}")
    if outcome.uncovered:
        owner = "the user's" if reader else "yours"
        sentences.append(
            f"Git no longer ignores {_listed(outcome.uncovered)}, since the undo removed the rule. "
            f"That stays, and counts as {owner}. Check it for secrets before the next commit."
        )
    return sentences


def _listed(paths: Sequence[str]) -> str:
    return path_lists.few(paths, _NAMED_FILES)


def _describe_blocking_edit(kept: KeptChange, writer: str, reader: str) -> str:
    # A name such as "claude-1 or you" means that the history could not tell which of the two wrote it.
    if any(name.endswith(f" or {YOU}") for name in kept.writers) and not kept.turns:
        return "an edit here that may be the user's" if reader else "an edit here that may be yours"
    others = _name_other_writers(kept, writer, reader)
    if others == YOU:
        return "your edit here"
    if others:
        return f"an edit by {others} here"
    return "another change here"


def _name_other_writers(kept: KeptChange, writer: str, reader: str) -> str:
    names = [f"turn {number}" for number in kept.turns]
    for name in kept.writers:
        if name == writer and kept.turns:
            continue
        # A name such as "claude-1 or you" means that the history could not tell which of the two wrote it.
        if name.endswith(f" or {YOU}"):
            if YOU not in kept.writers:
                names.append("perhaps the user" if reader else "perhaps you")
        elif name == YOU and reader:
            names.append("the user")
        else:
            names.append(texts.safe(name))
    return " and ".join(dict.fromkeys(names))
