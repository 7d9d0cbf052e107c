"""`help` leads to the manual, and a suggestion corrects only a typo."""

import os
import re

import pytest

from synapse_git.cli import app
from synapse_git.cli.common import manual, markdown_display


@pytest.fixture
def typed(capsys):
    def run(line):
        status = app.main(["synapse-git", *line.split()], os.environ)
        return status, "".join(capsys.readouterr())

    return run


@pytest.mark.parametrize(
    ("topic", "shown", "left_out"),
    [
        ("SCOPE_CONFLICT", "- meaning: a path overlaps", "LEASE_LIVE"),
        ("synapse.guard.hubdown", "when no hub answers", "ownerDown"),
        ("automatic claim", "edit took", "attended"),
        ("troubleshooting", "## The hub", "]("),
        ("install upgrade", "## Upgrade", "## Uninstall"),
        ("claims runs", "## Runs", "## Locks"),
        ("land", "In the manual: synapse-git help how-to/land", "## "),
        ("topics", "how-to/share", "decisions/"),
    ],
)
def test_help_prints_the_part_that_was_asked_for(typed, topic, shown, left_out):
    status, text = typed(f"help {topic}")
    assert status == 0
    assert shown in text
    assert left_out not in text


@pytest.mark.parametrize("topic", ["nonsense", "../README", "concepts nonsense", "hub nonsense"])
def test_an_unknown_topic_is_wrong_usage_with_a_way_on(typed, topic):
    status, text = typed(f"help {topic}")
    assert status == 2
    assert "synapse-git help " in text


@pytest.mark.slow
def test_each_link_becomes_a_command_that_works():
    topics = set()
    for page in manual.pages():
        topics.update(re.findall(r"\(`help ([^`]+)`\)", manual.find([page])))
    assert len(topics) > 50
    assert [topic for topic in topics if not manual.find(topic.split())] == []


def test_a_narrow_terminal_cuts_off_no_word_of_a_table(monkeypatch, capsys):
    monkeypatch.setenv("COLUMNS", "20")
    markdown_display.show("| setting | meaning |\n|---|---|\n| synapse.guard.unclaimed | x |")
    assert "synapse.guard.unclaimed" in "".join(capsys.readouterr().out.replace("x", "").split())


@pytest.mark.parametrize(
    ("word", "meant"),
    [("stauts", "status"), ("comit", "commit"), ("relaese", "release"), ("upgrade", "help how-to/install upgrade")],
)
def test_a_typo_or_a_known_guess_gets_a_suggestion(typed, word, meant):
    assert f"Did you mean: synapse-git {meant}\n" in typed(word)[1]


@pytest.mark.parametrize("line", ["blame", "repo", "end", "reinstall", "revert", "stash", "agents reinstall"])
def test_another_word_gets_no_suggestion(typed, line):
    status, text = typed(line)
    assert status == 2
    assert "Did you mean" not in text
