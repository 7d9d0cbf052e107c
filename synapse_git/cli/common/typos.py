"""Recognise a mistyped command name.

Only a single slip counts as a typo. Words that are merely similar, such as `stop` and `setup`, differ in meaning.
"""

from collections.abc import Iterable

# In a shorter word, one wrong letter often makes another word: `repo` is no typo of `redo`.
_MIN_LETTERS_FOR_WRONG_ONE = 5


def corrected(typed: str, names: Iterable[str]) -> str:
    """Return the only one of ``names`` that is one slip of the finger away from ``typed``; '' for none or several."""
    fitting = [name for name in names if _is_typo(typed.lower(), name)]
    return fitting[0] if len(fitting) == 1 else ""


def _is_typo(typed: str, name: str) -> bool:
    """Return true if one letter is missing, extra or wrong, or if two adjacent letters are swapped.

    The only mistake that counts in the first letter is a swap with the second.
    """
    for at in range(len(name) - 1):
        if typed == name[:at] + name[at + 1] + name[at] + name[at + 2 :]:
            return True
    for at in range(1, len(name) + 1):
        typed_without = typed[:at] + typed[at + 1 :]
        name_without = name[:at] + name[at + 1 :]
        if typed == name_without or name == typed_without:
            return True
        if typed_without == name_without and len(name) >= _MIN_LETTERS_FOR_WRONG_ONE:
            return True
    return False
