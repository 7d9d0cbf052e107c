"""Play the fixed days, and test the simulation's parsing of advice and its summary.

Together the fixed days cover every value of each setting in `worlds.ROWS`. `python -m tests.simulated_days` plays new
days.
"""

import functools
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.simulated_days import printed, programs, report, worlds
from tests.simulated_days.fixed import PLANNED_DAYS, SEEDS, SHORT_DAYS, play_fixed
from tests.simulated_days.limits import Finding
from tests.simulated_days.play import Outcome, theme_of
from tests.simulated_days.steps.drawing import Theme

ALL_DAYS = (*SEEDS, *SHORT_DAYS, *PLANNED_DAYS)


@pytest.fixture(scope="module")
def outcome_of():
    with programs.installed() as directory:
        yield functools.cache(lambda seed: play_fixed(seed, directory))


def can_be_played(seed):
    return worlds.draw(seed, basic=seed in SEEDS).names["attributes"] != "LFS" or shutil.which("git-lfs")


@pytest.mark.parametrize("row", worlds.ROWS)
def test_the_seeds_cover_every_value_of_each_world_setting(row):
    assert {worlds.draw(seed, basic=True).names[row] for seed in SEEDS} == set(worlds.ROWS[row])


def test_the_seeds_cover_every_theme():
    assert set(map(theme_of, SEEDS)) == set(Theme)


@pytest.mark.parametrize("seed", ALL_DAYS)
def test_a_day_violates_no_property(outcome_of, seed):
    if not can_be_played(seed):
        pytest.skip("needs git-lfs")
    outcome = outcome_of(seed)
    assert not outcome.findings, report.script(outcome)


def test_the_days_exercise_every_property_and_are_not_mostly_refused(outcome_of):
    counts = report.total([outcome_of(seed) for seed in ALL_DAYS if can_be_played(seed)])
    assert {name[0] for table, name in counts if table == "property"} == set("123456789")
    assert not report.mostly_refused(counts)


def test_the_simulation_imports_nothing_of_the_product():
    script = (
        "import sys, tests.simulated_days.__main__; print([name for name in sys.modules if name.startswith('synapse')])"
    )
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
def test_printed_commands_are_extracted_without_prose_or_placeholders(text, commands):
    assert printed.commands(text) == commands


@pytest.mark.parametrize(
    ("text", "orders"),
    [
        ("Bring it back: synapse-git recover a.py", ["synapse-git recover a.py"]),
        ("Only your lines:  synapse-git commit -m TEXT", ["synapse-git commit -m Advised"]),
        ("If the user wants it back: synapse-git recover a.py", []),
        ("To see its change: git diff main", []),
        ("Instead:\n  synapse-git commit -m MESSAGE  # commits your lines", []),
    ],
)
def test_only_unconditional_remedies_count_as_orders(text, orders):
    assert printed.orders(text) == orders


def test_the_summary_separates_ordinary_days_from_the_others():
    outcomes = [Outcome(seed, worlds.draw(seed).mix, [], report.Counts(), []) for seed in range(4)]
    outcomes[1].findings.append(Finding("a fault", "its detail"))
    summary = " ".join(report.summary(outcomes).split())
    assert "0 of 2, 0.0 % 1 of 2, 50.0 % days, with a violation" in summary
