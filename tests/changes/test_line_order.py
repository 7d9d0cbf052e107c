"""`undo` and `commit` keep the order of lines after random edits close to each other.

The model that checks the order does not use the product's line owners. Every line is unique and has a *slot*. A line
that edits or rewrites another takes over its slot. Two slots that were ever in the file together must stay in that
order.
"""

import random
from itertools import combinations

import pytest

from tests.changes.recorded import Recorded
from tests.faults.scale import times, variants

WRITERS = ("ana", "bob", "you")
SEEDS = range(times(1, 40))
# For each kind of file: its line ending, whether the last line has one, and its Git attributes.
KINDS = {
    "lf": ("\n", True, ""),
    "no-final-newline": ("\n", False, ""),
    "crlf": ("\r\n", False, "-text"),
    "converted-crlf": ("\r\n", True, "text=auto"),
    "filter": ("\n", True, "filter=reverse"),
}


class Model:
    """One file under random edits. It remembers who added and removed each line, and the order of the slots.

    If ``gentle`` is true, writers only add lines, or edit their own and committed lines. Then no undo or commit may be
    refused, unless the file has a filter.
    """

    def __init__(self, path, seed, *, gentle):
        self.path, self.gentle = path, gentle
        self.random = random.Random(seed)
        self.slots, self.adders, self.removers, self.orders = {}, {}, {}, set()
        self.lines = [self._new("base") for _ in range(5)]
        self.base, self.versions = [*self.lines], []
        self._remember()

    def change(self, writer):
        start = self.random.randint(0, len(self.lines))
        action = self.random.choice(("add", "edit") if self.gentle else ("add", "add", "edit", "rewrite", "delete"))
        old = [] if action == "add" else self.lines[start : start + self.random.randint(1, 1 + (action == "edit"))]
        if self.gentle and any(self.adders[line] not in ("base", writer) for line in old):
            old = []
        if not old:
            new = [self._new(writer)]
        elif action == "edit":
            new = [self._new(writer, self.slots[line], line.split()[0]) for line in old]
        else:
            new = [
                self._new(writer, self.slots[old[0]]) for _ in range(self.random.randint(1, 2) * (action != "delete"))
            ]
        self.removers |= dict.fromkeys(old, writer)
        self.lines[start : start + len(old)] = new
        self._remember()

    def check_order(self, lines):
        for above, below in combinations([self.slots[line] for line in lines], 2):
            assert (above, below) in self.orders or (below, above) not in self.orders, lines

    def with_only(self, writers):
        """Return the set of lines that the file would have with only these writers' changes applied to HEAD."""
        kept = {line for line in self.base if self.removers.get(line) not in writers}
        return kept | {line for line in self.lines if self.adders[line] in writers}

    def _new(self, writer, slot=None, word=None):
        word = word or "".join(self.random.choices("abcdefghijklmnopqrstuvwxyz", k=12))
        line = f"{word} {len(self.slots)}"
        self.slots[line], self.adders[line] = slot or line, writer
        return line

    def _remember(self):
        self.versions.append([*self.lines])
        self.orders.update(combinations([self.slots[line] for line in self.lines], 2))


class Checkout:
    """A repository with a gentle and a rough `Model` as files, after ten rounds of random changes."""

    def __init__(self, box, kind, seed):
        self.end, self.has_final_newline, attributes = KINDS[kind]
        self.is_filtered = kind == "filter"
        self.models = [Model(path, f"{kind} {seed} {path}", gentle=path == "gentle") for path in ("gentle", "rough")]
        self.repo = repo = Recorded(box, {".gitattributes": f"gentle {attributes}\nrough {attributes}\n"})
        for direction in ("clean", "smudge"):
            repo.git("config", f"filter.reverse.{direction}", "sed '1!G;h;$!d'")
        self._save()
        repo.run("you", "git add . && git commit -qm lines")
        self.random = random.Random(f"{kind} {seed}")
        for _ in range(10):
            writer = self.random.choice(WRITERS)
            for model in self.models:
                model.change(writer)
            self._save()
            repo.record(writer, self.random.choice((None, ["gentle", "rough"])))

    def lines(self, text, end):
        return text.removesuffix(end).split(end) if text else []

    def committed(self, path):
        stored = self.repo.git("cat-file", "--filters", f"HEAD:{path}")
        return self.lines(stored, "\r\n" if self.end == "\r\n" and not self.has_final_newline else "\n")

    def _save(self):
        for model in self.models:
            text = self.end.join(model.lines) + self.end * (self.has_final_newline and bool(model.lines))
            (self.repo.root / model.path).write_bytes(text.encode())


def check_undo(checkout, writer):
    repo = checkout.repo
    for model in checkout.models:
        outcome = repo.undo(writer, model.path)
        lines = checkout.lines(repo.read(model.path), checkout.end)
        model.check_order(lines)
        if outcome.done:
            repo.synapse("recover", model.path)
        if checkout.is_filtered:
            assert lines in model.versions
            continue
        if outcome.refused:
            assert lines == model.lines and not model.gentle
            continue
        expected = model.with_only({*WRITERS} - {writer})
        assert {line for line in model.lines if model.adders[line] != writer} <= {*lines}
        # Others' uncommitted lines that the writer had replaced may come back.
        back = {line for line in lines if model.removers.get(line) == writer and model.adders[line] != "base"}
        assert sorted(line for line in lines if line not in back) == sorted(expected)


def check_commits(checkout, model):
    repo, done = checkout.repo, set()
    for writer in checkout.random.sample(WRITERS, len(WRITERS)):
        ended = repo.box.synapse("commit", "-m", writer, "--of", writer, "--", model.path)
        if ended.code and "Nothing was committed" in ended.err:
            assert checkout.is_filtered or not model.gentle, ended.err
            continue
        assert not ended.code or "nothing to commit" in ended.err or "nobody called" in ended.err, ended.err
        done.add(writer)
        lines = checkout.committed(model.path)
        model.check_order(lines)
        assert sorted(lines) == sorted(model.with_only(done))
        assert not checkout.is_filtered or lines in (model.base, model.lines)


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("kind", variants(KINDS, short=["lf", "crlf"]))
def test_undo_and_commit_keep_the_order_of_lines(box, kind, seed):
    checkout = Checkout(box, kind, seed)
    files = checkout.repo.picture()
    check_undo(checkout, checkout.random.choice(WRITERS))
    for model in checkout.models:
        check_commits(checkout, model)
    assert checkout.repo.picture() == files
