"""A reference model of who owns each uncommitted line, and of which lines a step loses.

It works only for files in which every line is one unique word. It shares no code with the product and computes no diff:
it compares the sets of lines before and after each step.

Sometimes the content cannot show whether a line was retyped, or was moved or restored. The model then accepts either
writer.
"""

from typing import NamedTuple

ADDED, REMOVED = "+", "-"
# A pseudo-line that stands for the file itself. Deleting a file removes it along with the real lines.
FILE = "the file"


class Mark(NamedTuple):
    """An uncommitted change. ``text``: the word of an added line, or a removed line with its indentation."""

    path: str
    sign: str
    text: str


class Lost(NamedTuple):
    """A lost change. ``word`` is the added line that was lost, or '' if a removal was undone."""

    path: str
    owner: str
    word: str


def marks(head, files):
    """Return the uncommitted changes between ``head`` and ``files``, which both map paths to lists of lines."""
    found = set()
    for path in head.keys() | files.keys():
        old, new = set(head.get(path, ())), set(files.get(path, ()))
        found |= {Mark(path, ADDED, line.strip()) for line in new - old}
        found |= {Mark(path, REMOVED, line) for line in old - new}
        if path not in files:
            found.add(Mark(path, REMOVED, FILE))
    return found


def _words(lines):
    return [line.strip() for line in lines or ()]


def _is_only_renamed(mark, head, before, files):
    """Return true if the line is in a new file, and HEAD has it in a file that was deleted.

    Such a line counts as added only because its file was renamed. The manual lets others change it, as they could under
    the old name.
    """
    committed = {*head[path] for path in head.keys() - before.keys()}
    is_in_new_file = mark.sign == ADDED and mark.path in files and mark.path not in head
    return is_in_new_file and mark.text in _words(committed.intersection(before[mark.path]))


def _is_rearranged(word, old, new):
    """Has its line another indentation now, or has it changed places with another line?"""

    def above(lines):
        words = _words(lines)
        return set(words[: words.index(word)]).intersection(_words(old), _words(new))

    return old[_words(old).index(word)] not in new or above(old) != above(new)


class Model:
    """The expected state of the history. ``owners`` maps each `Mark` to its writer."""

    def __init__(self):
        self.owners = {}
        self.stashes = []
        self._last_lost = {}
        self._was_own_discard = False
        self._also_allowed = {}
        self._undone = set()
        self._files = {}

    def is_ambiguous(self, head, files):
        """Return true if these files repeat a removal that was undone earlier.

        The content alone cannot show whether that is a new removal, or the old one restored.
        """
        return any(mark.sign == REMOVED and mark in self._undone for mark in marks(head, files) - self.owners.keys())

    def step(self, writer, kind, head, files, *, exact):
        """Update the model after ``writer`` has left ``files``. Return the changes of other writers that this lost."""
        now, before, self._files = marks(head, files), self._files, files
        gone = {mark: owner for mark, owner in self.owners.items() if mark not in now}
        only_renamed = {mark for mark in self.owners if _is_only_renamed(mark, head, before, files)}
        gone = {mark: owner for mark, owner in gone.items() if owner == writer or mark not in only_renamed}
        self._undone |= set() if kind == "commit" else gone.keys()
        moved = {mark.text: owner for mark, owner in gone.items() if mark.sign == ADDED}
        returning = self.stashes.pop() if kind == "pop" else self._last_lost if kind in ("undo", "paste") else {}
        if kind == "paste":
            moved = {mark.text: owner for mark, owner in returning.items() if mark.sign == ADDED}

        owners, self._also_allowed = {}, {}
        for mark in now:
            earlier = self.owners.get(mark)
            moved_from = moved.get(mark.text) if mark.sign == ADDED else None
            owners[mark] = earlier or returning.get(mark) or moved_from or writer
            if kind == "cut" and earlier == writer != "you" and moved_from:  # a copy, or equal lines by chance
                self._also_allowed[mark] = moved_from
            elif kind == "undo" and self._was_own_discard and not earlier:
                self._also_allowed[mark] = writer
            elif mark in only_renamed and _is_rearranged(mark.text, before[mark.path], files[mark.path]):
                # Under the old name this would be the writer's change. The manual names no owner under the new one.
                self._also_allowed[mark] = writer
        self.owners = owners
        if kind == "stash":
            self.stashes.append(gone)
            return set()
        if kind == "drop":
            gone = self.stashes.pop()
        if kind == "commit" or exact:
            return set()
        lost = {mark: owner for mark, owner in gone.items() if not self._survives(mark, before, files, kind)}
        self._last_lost = lost
        self._was_own_discard = {*lost.values()} == {writer}
        return {
            Lost(mark.path, owner, mark.text if mark.sign == ADDED else "")
            for mark, owner in lost.items()
            if owner != writer
        }

    def follow(self, found):
        """Where the last step allows two owners, adopt the product's choice. ``found`` has its owners of each mark."""
        for mark, other in self._also_allowed.items():
            if found.get(mark) == {other}:
                self.owners[mark] = other

    def _survives(self, mark, before, files, kind):
        word = mark.text.strip()
        if kind != "drop" and _words(files.get(mark.path)) == _words(before.get(mark.path)):
            return True  # only the layout has changed
        if any(mark in stash for stash in self.stashes):
            return True
        if mark.sign == ADDED:
            return any(other.sign == ADDED and other.text == word for other in self.owners)
        return False
