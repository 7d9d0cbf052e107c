"""Say who may hold a lockable file and who must be warned, from nothing but who saved what.

Each save writes a `Version` into a picture, so plain Git can find it again. The oracle knows nothing of reports, proofs
of merges, or ledgers.
"""

import re
from typing import NamedTuple


class Version(NamedTuple):
    """The content of a picture. ``maker`` is the name of the machine that saved it."""

    maker: str
    path: str
    step: str

    def __str__(self):
        # With a NUL byte, Git takes the file for binary.
        return f"\0<{' '.join(self)}>\n"


def versions_in(text):
    return {Version(*found.split()) for found in re.findall(r"<([\w. ]+)>", text)}


class Oracle:
    """Attributes:
    builds_on: for each version, all earlier versions of its line.
    present: for each machine, the versions in its checkout, index, stashes and branches.
    on_main: the versions that main has now.
    """

    def __init__(self, first_versions):
        self.builds_on = {version: set() for version in first_versions}
        self.present = {}
        self.on_main = set(first_versions)
        self.merged = set(first_versions)

    def saved(self, version, in_head):
        self.builds_on[version] = {in_head, *self.builds_on[in_head]}

    def arrived(self, on_main):
        self.on_main = on_main
        self.merged |= on_main.union(*(self.builds_on[version] for version in on_main))

    def change(self, name, path):
        """Return the unmerged versions that a machine has made, and still has."""
        return {version for version in self.present[name] - self.merged if version[:2] == (name, path)}

    def goes_on_from(self, name, other, path):
        """Return true if the change of ``name`` builds on the whole change of ``other``."""
        line = {*self.builds_on[version] for version in self.change(name, path)}
        return name != other and self.change(other, path) <= line

    def possible_holders(self, path, last_holder):
        """Return the machines of which one must hold the file. Its holder keeps it until a takeover."""
        changers = [name for name in self.present if self.change(name, path)]
        last_in_line = {
            name for name in changers if not any(self.goes_on_from(other, name, path) for other in changers)
        }
        return {last_holder} if last_holder in last_in_line else last_in_line

    def needs_alert(self, name, path, holder):
        change = self.change(name, path)
        is_safe = name == holder or not change or self.goes_on_from(holder, name, path)
        (on_main,) = (version for version in self.on_main if version.path == path)
        return not is_safe or any(on_main not in self.builds_on[version] for version in change)

    def has_rivals(self, name, path):
        """Return true if a machine's versions are not in one line. That may be worth an alert."""
        change = self.change(name, path)
        return bool(change) and not any(change <= {newest, *self.builds_on[newest]} for newest in change)
