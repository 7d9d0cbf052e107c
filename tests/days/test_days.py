"""Fixed days that together have every value of every row. `python -m tests.days` plays new ones."""

import functools
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.days import printed, programs, report, worlds
from tests.days.play import play, theme_of
from tests.days.steps.drawing import Theme

SEEDS = (1, 7, 15, 29, 199, 304, 559, 733, 839, 1000)


@pytest.fixture(scope="module")
def outcome_of():
    with programs.installed() as directory:
        yield functools.cache(lambda seed: play(seed, directory, basic=True))


def can_be_played(seed):
    return worlds.draw(seed, basic=True).names["attributes"] != "LFS" or shutil.which("git-lfs")


@pytest.mark.parametrize("row", worlds.ROWS)
def test_the_seeds_cover_every_value(row):
    assert {worlds.draw(seed, basic=True).names[row] for seed in SEEDS} == set(worlds.ROWS[row])


def test_the_seeds_cover_every_theme():
    assert set(map(theme_of, SEEDS)) == set(Theme)


@pytest.mark.parametrize("seed", SEEDS)
def test_a_day_violates_no_property(outcome_of, seed):
    if not can_be_played(seed):
        pytest.skip("needs git-lfs")
    outcome = outcome_of(seed)
    assert not outcome.findings, report.script(outcome)


def test_the_days_exercise_every_property_and_are_not_mostly_refused(outcome_of):
    counts = report.total([outcome_of(seed) for seed in SEEDS if can_be_played(seed)])
    assert {name[0] for table, name in counts if table == "property"} == set("1234567")
    assert not report.mostly_refused(counts)


def test_the_simulation_imports_nothing_of_the_product():
    script = "import sys, tests.days.__main__; print([name for name in sys.modules if name.startswith('synapse')])"
    loaded = subprocess.check_output([sys.executable, "-c", script], cwd=Path(__file__).parents[2], text=True)
    assert loaded == "[]\n"


@pytest.mark.parametrize(
    ("text", "commands"),
    [
        ("Bring it back: synapse-git recover src/a.py", ["synapse-git recover src/a.py"]),
        ("Then land again: cd /w && git rebase origin/main", ["cd /w && git rebase origin/main"]),
        ("Either: git merge HEAD    Or: git rebase main", ["git merge HEAD", "git rebase main"]),
        ("synapse-git: git reset would discard your edits", []),
        ("Ask them: synapse-git send --to claude-1 TEXT", []),
    ],
)
def test_printed_commands_are_told_from_prose_and_placeholders(text, commands):
    assert printed.commands(text) == commands
