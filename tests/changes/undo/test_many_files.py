"""Undoing a turn that rewrote many files parses only those that a later change may depend on."""

import pytest

from synapse_git.languages import parsers
from tests.changes.recorded import Recorded

SOURCE = "import os\n\n\ndef price(cart, unit='cent'):\n    return cart.total('net')\n"
PATHS = [f"shop/part{number}.py" for number in range(30)]


def rewritten(box, old, new):
    repo = Recorded(box, dict.fromkeys([*PATHS, "main.py"], SOURCE))
    repo.begin_turn("ann")
    for path in PATHS:
        box.write(path, SOURCE.replace(old, new))
    repo.record("ann")
    return repo


@pytest.mark.parametrize(
    ("old", "new", "saved"),
    [("'", '"', "print(os.cart.total)\n"), ("total", "amount", "print(os.sep)\n")],
    ids=["reformatted", "renamed"],
)
def test_a_later_save_does_not_make_the_undo_parse_every_file(box, monkeypatch, old, new, saved):
    repo = rewritten(box, old, new)
    repo.write("you", "main.py", SOURCE + saved)
    parsed, parse = set(), parsers.source

    def noting(path, content):
        parsed.add(path)
        return parse(path, content)

    monkeypatch.setattr(parsers, "source", noting)
    assert len(repo.undo("ann", last=True).done) == len(PATHS)
    assert parsed <= {"main.py"}
    assert repo.read("main.py") == SOURCE + saved


def test_a_later_use_of_a_new_name_still_stops_the_undo(box):
    repo = rewritten(box, "price", "cost")
    repo.write("you", "main.py", f"from shop.part7 import cost\n{SOURCE}")
    outcome = repo.undo("ann", last=True)
    assert outcome.refused
    assert [place.path for place in outcome.left] == ["main.py"]


def test_moving_a_function_to_the_top_level_is_no_mere_formatting(box):
    nested = "def outer():\n    pass\n    def inner():\n        pass\n"
    repo = Recorded(box, {"lib.py": nested, "main.py": "import os\n"})
    repo.begin_turn("ann")
    repo.write("ann", "lib.py", "def outer():\n    pass\ndef inner():\n    pass\n")
    repo.write("you", "main.py", "import os\nfrom lib import inner\n")
    assert repo.undo("ann", last=True).refused
