"""Test the simulation's own checks, above all that they can fail.

A day must notice when a command of the product is replaced by one that does too little or too much.
"""

import shlex

import pytest

from tests.simulated_days import patches, printed, programs, report
from tests.simulated_days.blocks import Family
from tests.simulated_days.fixed import play_fixed
from tests.simulated_days.properties.same_order import disorder

# The dry run stays real, so that a day has to notice what happened to the files.
_WRAPPER = """#!/bin/sh
case "$*" in
*--dry-run*) ;;
"{command} "*) {substitute}; exit ;;
esac
exec {product} "$@"
"""


@pytest.mark.parametrize(
    ("command", "substitute", "seed", "kind"),
    [
        ("undo", "true", 155, "an undo did not restore a file"),
        ("commit --of", "git add -A && git commit -qm Everything", 199, "a commit has another's change"),
        ("conflicts", "echo {}", 733, "false merges cleanly"),
    ],
    ids=["undo", "commit", "conflicts"],
)
def test_a_fixed_day_catches_a_substituted_command(command, substitute, seed, kind):
    with programs.installed() as directory:
        program = directory / "synapse-git"
        product = shlex.quote(str(program.readlink()))
        program.unlink()
        program.write_text(_WRAPPER.format(command=command, substitute=substitute, product=product))
        program.chmod(0o755)
        outcome = play_fixed(seed, directory)
    assert kind in [finding.kind for finding in outcome.findings], report.script(outcome)


@pytest.mark.parametrize(
    ("order", "fault"),
    [("ac", ""), ("adbc", ""), ("abdc", ""), ("acb", "c is above b"), ("abb", "b is there 2 times")],
)
def test_reordered_and_duplicated_lines_are_detected(order, fault):
    assert disorder(tuple(order), {tuple("abc"), tuple("adc")}) == fault


def test_a_line_that_is_added_and_then_moved_counts_as_added():
    change = patches.net_change("+ann_0001\n-ann_0001\n-old_0002\n+ann_0001\n+old_0002\n")
    assert change == ({"ann_0001"}, set())


def test_lines_outside_a_complete_block_are_reported_as_loose():
    family = Family(7)
    first = family.add("agent1_0001", "agent1_0002")
    second = family.add("agent2_0003", "agent2_0004")
    head, check, error, tail = second.splitlines(keepends=True)
    assert family.loose_lines([first + second, head + "\n" + check + error + tail]) == []
    assert family.loose_lines([first + check + error]) == family.boilerplate
    assert family.loose_lines([first + head + tail]) == ["agent2_0003", "agent2_0004"]


def test_a_path_does_not_match_a_longer_name_with_the_same_prefix():
    assert printed.names("would overwrite /app/.env.", ".env")
    assert not printed.names("would overwrite .env.example", ".env")
