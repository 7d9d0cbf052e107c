"""Which prompts and which names are about the same issue."""

import pytest

from synapse_git.agents import issue_keys


def match(prompt, name):
    return bool(issue_keys.of_prompt(prompt) & issue_keys.of_name(name))


@pytest.mark.parametrize(
    "prompt",
    [
        "Fix #214.",
        "Issue 214: retry",
        "(see issue #214)",
        "ISSUE-214",
        "Run gh issue view 214 --comments",
        "https://forge.example.invalid/acme/api/issues/214#issuecomment-77",
        "https://forge.example.invalid/acme/api/-/issues/214",
    ],
)
def test_a_prompt_names_an_issue_in_several_spellings(prompt):
    assert issue_keys.of_prompt(prompt) == {"#214"}


@pytest.mark.parametrize(
    "prompt",
    ["line 214 of a.py:214", "the 214 tests", "issue 2", "#214abc", "&#214;", "other/lib#214", "#214.1", "UTF-8"],
)
def test_other_numbers_in_a_prompt_are_no_issues(prompt):
    assert not issue_keys.of_prompt(prompt)


@pytest.mark.parametrize(
    "name", ["21", "21-retry", "fix/21_retry", "issue21", "retry-21", "fix-20-21", "21-2fa", "2027-01-09-fix-21", "#21"]
)
def test_a_number_counts_anywhere_in_a_name(name):
    assert match("#21", name)


@pytest.mark.parametrize(
    "name",
    [
        "fix-210",
        "121",
        "v21",
        "v1-21",
        "1.21",
        "21.x",
        "bump-4-17-21",
        "2027-01-21",
        "2027/01/21",
        "21-01-2027",
        "a3f21b",
    ],
)
def test_a_version_a_date_or_a_hash_is_no_issue(name):
    assert not match("#21", name)


def test_a_ticket_needs_its_project_in_the_name():
    assert all(match("Do SHOP-31", name) for name in ("SHOP-31", "ana/shop-31-tax", "fix-shop_31", "shop31"))
    assert not any(match("Do SHOP-31", name) for name in ("fix-31", "workshop-31", "shop-310"))
