"""Work out from the setting ``synapse.guard.share`` whether several agents may edit a file at the same time.

This applies to agents whose edits our hooks report. A "claim" reserves a file for one agent. Start at `read`.
"""

import re
from collections.abc import Iterable
from enum import IntEnum
from functools import cache
from typing import NamedTuple

from synapse_git.base import package_managers, path_patterns
from synapse_git.history.storage.selection import Patterns
from synapse_git.repo import git_config, guard_settings
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.settings import BOOLEAN_WORDS, SHARE

_CHANGELOG = re.compile(r"(changelog|changes|history|news|release[-_]?notes)(\.(md|rst|txt|adoc))?", re.IGNORECASE)
# These values turn sharing off: they cancel the default rule and all earlier values. A value that means true adds the
# default rule again. Any other number is taken for a file name.
_OFF = ("", "none", *(word for word, is_on in BOOLEAN_WORDS.items() if not is_on))


class Shared(IntEnum):
    """How much of a file agents share, from least to most."""

    # An edit claims the file, and the claim keeps everybody out.
    NOTHING = 0
    # An edit claims the file, and other agents with hooks may still change its other lines.
    LINES = 1
    # An edit does not claim the file. Each changed line is protected by the record of who wrote it.
    FILE = 2


class Rule(NamedTuple):
    """One entry of the setting.

    Attributes:
        patterns: the files to which the rule applies. None is the default rule, for changelogs, package managers' files
            and ``.gitignore``.
        shares: false for an exception, such as ``!migrations``.
    """

    patterns: Patterns | None
    shares: bool = True

    def applies_to(self, path: str) -> bool:
        if self.patterns is not None:
            return self.patterns.covers(path)
        return is_changelog(path) or _manifests().match(path)


class Sharing(NamedTuple):
    """The sharing rules of a checkout. Within each list of rules, the last rule that matches a file decides.

    Attributes:
        rules: the rules from Git's configuration.
        limits: the rules from each of the project's tracked settings files. They can only reduce what ``rules`` share.
        auto_claim: whether an edit claims its file. `Shared.LINES` relies on that claim, and so needs this.
    """

    rules: tuple[Rule, ...]
    limits: tuple[tuple[Rule, ...], ...] = ()
    auto_claim: bool = True

    def of(self, here: Checkout, path: str) -> Shared:
        """Return how much of a file is shared. ``path`` is the name that Git uses for the file in ``here``."""
        # The rules match paths in the outermost superproject. For a submodule, ``here.prefix`` is its path there.
        path = f"{here.prefix}/{path}" if here.prefix else path
        share = min(_decide(rules, path) for rules in (self.rules, *self.limits))
        return Shared.NOTHING if share is Shared.LINES and not self.auto_claim else share


def read(here: Checkout) -> Sharing:
    """Return the sharing rules of a checkout. The checkout's settings must have been read already.

    Raises: CheckoutError.
    """
    policy = guard_settings.read(here).policy
    if policy.unclaimed != "allow":  # every change needs a claim
        return Sharing(())
    values: list[str] = []
    if SHARE.key in here.settings:
        # The key may be set several times, but `here.settings` has only its last value.
        values = git_config.cached(here.outer.git_dir).all_values(SHARE)
    limits = tuple(map(_parse_limit, policy.share_limits))
    return Sharing(parse(["true", *values], here.outer.root), limits, policy.auto_claim)


def _parse_limit(patterns: list[str]) -> tuple[Rule, ...]:
    """Turn a tracked file's list into rules. A list that has only exceptions allows sharing in all other files."""
    has_only_exceptions = bool(patterns) and all(pattern.startswith("!") for pattern in patterns)
    return parse(["*", *patterns] if has_only_exceptions else patterns)


def parse(values: Iterable[str], root: str = "") -> tuple[Rule, ...]:
    """Turn the values of the setting into rules. A value may list several patterns, separated by commas or spaces.

    A pattern may be an absolute path in the checkout at ``root``.
    """
    rules: list[Rule] = []
    for value in map(str.strip, values):
        if value.lower() in _OFF:
            rules.clear()
        elif BOOLEAN_WORDS.get(value.lower()):
            rules.append(Rule(None))
        else:
            # Keep the whole value as a pattern too, because it may be one file name that contains a space.
            words = dict.fromkeys([value, *re.split(r"[\s,]+", value)])
            rules += map(_rule, path_patterns.with_anchored(words, root))
    return tuple(rules)


def _rule(word: str) -> Rule:
    if word.startswith("!"):
        # Unlike `Patterns.of`, `Patterns.protecting` lets a star match slashes too.
        return Rule(Patterns.protecting([word[1:]]), shares=False)
    return Rule(Patterns.of([word]))


def _decide(rules: tuple[Rule, ...], path: str) -> Shared:
    """Apply the last matching rule. If no rule matches, lines are shared as long as the default rule is in force."""
    if match := next((rule for rule in reversed(rules) if rule.applies_to(path)), None):
        return Shared.FILE if match.shares else Shared.NOTHING
    return Shared.LINES if any(rule.patterns is None for rule in rules) else Shared.NOTHING


@cache
def _manifests() -> Patterns:
    return Patterns.of([*package_managers.PATTERNS, ".gitignore"])


def is_changelog(path: str) -> bool:
    return bool(_CHANGELOG.fullmatch(path.rpartition("/")[2]))
