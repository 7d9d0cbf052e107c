"""How much of a file the agents with hooks share, by the settings."""

from __future__ import annotations

import re
from collections.abc import Iterable
from enum import IntEnum
from functools import cache
from typing import NamedTuple

from synapse_git.base import package_managers
from synapse_git.history.storage.selection import Patterns
from synapse_git.repo import git_config, guard_settings
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.settings import BOOLEAN_WORDS, SHARE

_CHANGELOG = re.compile(r"(changelog|changes|history|news|release[-_]?notes)(\.(md|rst|txt|adoc))?", re.IGNORECASE)
# Values that drop the default and all earlier values. Those for true bring the default back. Other numbers are names.
_OFF = ("", "none", *(word for word, is_on in BOOLEAN_WORDS.items() if not is_on))


class Shared(IntEnum):
    """In ascending order."""

    # An edit claims the file, and the claim keeps everybody out.
    NOTHING = 0
    # An edit claims the file, and other agents with hooks may still change its other lines.
    LINES = 1
    # An edit does not claim the file. Its line owners protect it.
    FILE = 2


class Rule(NamedTuple):
    """``patterns``: None stands for the default. ``shares``: False for an exception."""

    patterns: Patterns | None
    shares: bool = True

    def applies_to(self, path: str) -> bool:
        if self.patterns is not None:
            return self.patterns.covers(path)
        return is_changelog(path) or _manifests().match(path)


class Sharing(NamedTuple):
    """``rules``: from Git's configuration; ``limit``: from the tracked file. In each, the last match decides.

    ``auto_claim``: edits take claims. Otherwise there is none that could protect lines.
    """

    rules: tuple[Rule, ...]
    limit: tuple[Rule, ...] | None = None
    auto_claim: bool = True

    def of(self, here: Checkout, path: str) -> Shared:
        """``path``: as Git calls it in ``here``."""
        path = f"{here.prefix}/{path}" if here.prefix else path
        share = min(_decide(self.rules, path), Shared.FILE if self.limit is None else _decide(self.limit, path))
        return Shared.NOTHING if share is Shared.LINES and not self.auto_claim else share


def read(here: Checkout) -> Sharing:
    """What is shared in a checkout whose settings were read. Raises: CheckoutError."""
    policy = guard_settings.read(here).policy
    if policy.unclaimed != "allow":  # every change needs a claim
        return Sharing(())
    values: list[str] = []
    if SHARE.key in here.settings:  # which has only the last value
        values = git_config.cached(here.outer.git_dir).all_values(SHARE)
    limit = policy.share_at_most
    if limit is not None and all(value.startswith("!") for value in limit) and limit:
        limit = ("*", *limit)
    return Sharing(parse(["true", *values]), None if limit is None else parse(limit), policy.auto_claim)


def parse(values: Iterable[str]) -> tuple[Rule, ...]:
    """A value may list several patterns, separated by commas or spaces."""
    rules: list[Rule] = []
    for value in map(str.strip, values):
        if value.lower() in _OFF:
            rules.clear()
        elif BOOLEAN_WORDS.get(value.lower()):
            rules.append(Rule(None))
        else:
            words = dict.fromkeys([value, *re.split(r"[\s,]+", value)])  # the whole may be a name with a space
            rules += map(_rule, words)
    return tuple(rules)


def _rule(word: str) -> Rule:
    if word.startswith("!"):
        return Rule(Patterns.protecting([word[1:]]), shares=False)
    return Rule(Patterns.of([word]))


def _decide(rules: tuple[Rule, ...], path: str) -> Shared:
    if match := next((rule for rule in reversed(rules) if rule.applies_to(path)), None):
        return Shared.FILE if match.shares else Shared.NOTHING
    return Shared.LINES if any(rule.patterns is None for rule in rules) else Shared.NOTHING


@cache
def _manifests() -> Patterns:
    return Patterns.of([*package_managers.PATTERNS, ".gitignore"])


def is_changelog(path: str) -> bool:
    return bool(_CHANGELOG.fullmatch(path.rpartition("/")[2]))
