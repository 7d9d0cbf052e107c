"""Find the issues that a prompt names, and those that the name of a branch or a claim may stand for.

A "key" is an issue in one spelling: ``#214``, or a ticket such as ``SHOP-31``. Either function finds false keys, such
as the colour ``#333`` or ``UTF-16``. They do no harm, since a key counts only if a prompt and a name both have it.
"""

import re
from functools import lru_cache

# A longer prompt is mostly a pasted log, and searching it all would delay the agent.
_MAX_PROMPT_CHARACTERS = 20_000
# A single digit is nearly always an item of a list, as in "fix issue 2 of the review".
_IN_PROMPT = re.compile(
    r"""
    (?: (?<![\w&])\#
      | \b(?i:issues?) (?: [ /-]?\#? | \ view\ )
      | \b(?P<project>[A-Z][A-Z0-9]{1,9})-
    )
    (?P<number>[1-9]\d{1,8}) \b (?!\.\d)
    """,
    re.ASCII | re.VERBOSE,
)
_VERSION_OR_DATE = re.compile(
    r"""
      (?<![a-z0-9]) v\d+ (?:[._-]\d+)*                                  # v21, v1-26
    | \d+ (?:\.(?:\d+|x\b))+                                            # 1.26, 22.x
    | (?<!\d) (?:19|20)\d\d [/_-] [01]\d (?:[/_-][0-3]\d)? (?![a-z0-9])  # 2027-01, 2027/01/19
    | (?<!\d) \d\d? [_-] \d\d? [_-] (?:\d{4}|\d\d?) (?![a-z0-9])         # 4-17-21, 19-01-2027
    """,
    re.ASCII | re.VERBOSE,
)
# A word with several numbers, such as a3f214b, is a hash or a random suffix.
_NUMBER_IN_NAME = re.compile(r"(?<![a-z0-9])[a-z]*(\d{2,})[a-z]*(?![a-z0-9])", re.ASCII)
_TICKET_IN_NAME = re.compile(r"(?<![a-z0-9])(?=([a-z][a-z0-9]*?)[_-]?(\d{2,})(?![a-z0-9]))", re.ASCII)


def of_prompt(prompt: str) -> frozenset[str]:
    """Return the keys of the issues that a prompt names.

    >>> sorted(of_prompt("Fix issue 214 and SHOP-31, not line 215 or step #2"))
    ['#214', 'SHOP-31']
    """
    keys = set()
    for found in _IN_PROMPT.finditer(prompt, endpos=_MAX_PROMPT_CHARACTERS):
        keys.add(f"{found['project']}-{found['number']}" if found["project"] else f"#{found['number']}")
    return frozenset(keys)


@lru_cache(maxsize=4096)
def of_name(name: str) -> frozenset[str]:
    """Return the keys that the name of a branch or a claim may stand for.

    >>> sorted(of_name("ana/shop-31-for-1.26"))
    ['#31', 'SHOP-31']
    """
    text = _VERSION_OR_DATE.sub("/", name.lower())
    tickets = {f"{project.upper()}-{number}" for project, number in _TICKET_IN_NAME.findall(text)}
    return frozenset(tickets | {f"#{number}" for number in _NUMBER_IN_NAME.findall(text)})
