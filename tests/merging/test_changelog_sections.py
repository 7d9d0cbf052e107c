"""Changelog entries merge within one release, section by section, however the file is written."""

import random
import time
from collections import Counter

import pytest

from synapse_git.merging import changelogs

OLD = "## 1.0\n\n### Added\n\n- First\n"
CATEGORIES = ("Added", "Changed", "Fixed", "Security")
# The forms of a file's title, a release's heading, and a section's heading.
STYLES = {
    "markdown": ("# Changes", "## [{}]", "### {}"),
    "no title": ("", "# {}", "## {}"),
    "one level": ("# Changes", "## {}", "## {}"),
    "underlined": ("Changes\n=======", "{}\n----------", "### {}"),
    "bold": ("Changes\n=======\n\nAll notable changes since 0.9.", "{}\n----------", "**{}**"),
    "rst": ("=======\nChanges\n=======", "{}\n==========", "{}\n~~~~~~~~"),
    "rst overlined": ("", "**********\n{}\n**********", "--------\n{}\n--------"),
    "asciidoc": ("= Changes", "== {}", "=== {}"),
    "plain": ("", "Version {}", "{}:"),
}


def merged(base, ours, theirs):
    content = changelogs.with_both_entries(base.encode(), ours.encode(), theirs.encode())
    return content and content.decode()


def written(releases, style, tight):
    """Write ``{release: {category: entries}}``. Entries right below a release have the category ''."""
    title, release_form, category_form = STYLES[style]
    text = title + "\n\n" if title else ""
    after_heading = "\n" if tight else "\n\n"
    for release, categories in releases.items():
        text += release_form.format(release) + after_heading
        for category, entries in categories.items():
            text += category_form.format(category) + after_heading if category else ""
            text += "\n".join(entries) + "\n\n"
        if tight and not categories:
            text += "\n"
    return text.rstrip("\n")


def listed(releases):
    return [
        (release, category, entry)
        for release, categories in releases.items()
        for category, entries in categories.items()
        for entry in entries
    ]


def read_back(text):
    """Parse a changelog into its headings and entries. Only the headings that this test uses are recognized."""
    headings, entries = [], []
    for line in text.split("\n"):
        word = line.removeprefix("Version").strip("#=*[]: ")
        if word in ("Unreleased", "1.1", "1.0"):
            headings.append((word, ""))
        elif word in CATEGORIES:
            headings.append((headings[-1][0], word))
        elif line.startswith("- "):
            entries.append((*headings[-1], line))
        elif line.startswith("  "):
            release, category, start = entries.pop()
            entries.append((release, category, f"{start}\n{line}"))
    return headings, entries


def with_new_entries(releases, side, chance):
    """Add random entries to the first release. Some get a second line, whose text is always the same."""
    (first, categories), *earlier = releases.items()
    sections = [(category, [*entries]) for category, entries in categories.items()]
    for number in range(chance.randint(1, 4)):
        category = chance.choice(["", *CATEGORIES])
        if category not in dict(sections):
            top = int("" in dict(sections))
            sections.insert(chance.randint(top, len(sections)) if category else 0, (category, []))
        entries = dict(sections)[category]
        entries.insert(chance.randint(0, len(entries)), f"- {side} {number}" + chance.choice(["", "\n  Thanks!"]))
    return {first: dict(sections), **dict(earlier)}


@pytest.mark.parametrize("style", STYLES)
def test_no_entry_is_lost_doubled_or_moved(style):
    for seed in range(150):
        chance = random.Random(f"{style} {seed}")
        released = {name: {"Added": [f"- new in {name}"], "Fixed": ["- typos"]} for name in ("1.1", "1.0")}
        start = {"Unreleased": {}, **chance.choice([released, released, {}])}
        base = with_new_entries(start, "base", chance) if chance.random() < 0.5 else start
        ours, theirs = (with_new_entries(base, side, chance) for side in ("ours", "theirs"))
        if base == {"Unreleased": {}, **released} and chance.random() < 0.5:
            base = released  # both sides add the heading
        tight, mark = chance.random() < 0.3, chance.choice(["", "\ufeff"])
        line_end, last = chance.choice(["\n", "\r\n"]), chance.choice(["", "\n", "\n\n"])
        texts = [mark + (written(side, style, tight) + last).replace("\n", line_end) for side in (base, ours, theirs)]

        result = merged(*texts)

        assert result is not None, texts
        text = result.removeprefix(mark).replace(line_end, "\n")
        assert result == mark + (text.strip("\ufeff\n") + last).replace("\n", line_end), texts
        assert "\n\n\n" not in text, texts
        headings, entries = read_back(text)
        assert len(headings) == len(set(headings)), texts
        assert Counter(entries) == Counter(listed(ours)) | Counter(listed(theirs)), texts
        for side in (ours, theirs):
            for place in headings:
                own = [entry for entry in listed(side) if entry[:2] == place]
                assert [entry for entry in entries if entry in own] == own, texts


@pytest.mark.parametrize("style", STYLES)
def test_a_new_release_on_either_side_is_a_conflict(style):
    def text(releases):
        return written({**releases, "1.0": {"Added": ["- First"]}}, style, tight=False) + "\n"

    ours, theirs = {"Added": ["- A"]}, {"Fixed": ["- B"]}
    assert merged(text({}), text({"1.1": ours}), text({"1.1": theirs})) is None
    assert merged(text({}), text({"1.1": ours}), text({"Unreleased": theirs})) is None
    released = text({"Unreleased": {}, "1.1": ours})
    assert merged(text({"Unreleased": ours}), released, text({"Unreleased": ours | theirs})) is None


@pytest.mark.parametrize(
    ("heading", "is_shared"),
    [
        ("## Next", True),
        ("## 1.1 (UNRELEASED)", True),
        ("### i18n", True),
        ("- Unreleased", True),
        ("## [1.0.1] - 2027-01-04", False),
        ("## v2", False),
        ("## Build 17", False),
        ("shop (1.0.1) stable", False),
        ("- v1.0.1", False),
    ],
)
def test_a_new_heading_is_shared_only_without_a_version(heading, is_shared):
    ours, theirs, both = (f"{heading}\n{entries}\n{OLD}".encode() for entries in ("- A\n", "- B\n", "- A\n- B\n"))
    for merge in (changelogs.with_both_entries, changelogs.merge):
        assert merge(OLD.encode(), ours, theirs) == (both if is_shared else None)


@pytest.mark.parametrize("rest", [OLD, "---\n\n" + OLD, ".. _v1:\n\n" + OLD, "[Unreleased]: https://example.invalid\n"])
@pytest.mark.parametrize("top", ["## Unreleased\n\n", "## Next\n", "## Unreleased\n\nNeeds Python 3.11.\n\n"])
def test_different_sections_are_both_kept_with_a_blank_line_between(top, rest):
    ours, theirs = "### Added\n- A\n\n", "### Fixed\n- B\n\n"
    assert merged(top + rest, top + ours + rest, top + theirs + rest) == top + ours + theirs + rest


def test_sections_with_the_same_title_stay_under_their_own_parents():
    def text(client, server):
        return f"## Unreleased\n\n### Client\n\n{client}### Server\n\n{server}{OLD}"

    ours, theirs = "#### Fixed\n\n- A\n\n", "#### Fixed\n\n- B\n\n"
    assert merged(text("", ""), text(ours, ""), text("", theirs)) == text(ours, theirs)


@pytest.mark.parametrize(
    ("ours", "theirs"),
    [
        ("## Next\n\n- A\n\n", "## Upcoming\n\n- B\n\n"),
        ("## Next\n\n### Added\n\n- A\n\n", "## Next\n\n#### Fixed\n\n- B\n\n"),
    ],
)
def test_headings_that_do_not_fit_together_are_a_conflict(ours, theirs):
    assert merged(OLD, ours + OLD, theirs + OLD) is None


@pytest.mark.parametrize("indent", ["  ", "      ", "\t"])
@pytest.mark.parametrize("example", [["# at night", "close()"], ["== Title"], ["Till", "====", "open"], ["---"]])
@pytest.mark.parametrize("style", STYLES)
def test_an_entry_stays_whole_if_its_example_looks_like_a_heading(style, example, indent):
    def text(*entries):
        return written({"Unreleased": {"": ["- Old", *entries]}, "1.0": {"": ["- First"]}}, style, tight=False)

    entry = "\n".join(["- Tills can be closed:", "", *(indent + line for line in example)])
    assert merged(text(), text(entry), text("- Cart")) == text(entry, "- Cart")
    assert merged(text(), text("- Cart"), text(entry)) == text("- Cart", entry)


def test_an_indented_release_heading_is_still_a_conflict():
    top = "## Unreleased\n\n- Old\n"
    assert merged(top, top + "- A\n\n ## 1.1\n", top + "- B\n") is None


@pytest.mark.parametrize("shape", ["new headings", "shared headings", "scattered entries"])
def test_the_cost_of_a_merge_grows_linearly(shape):
    """Eight times the size costs about eight times as much. A quadratic merge would cost 64 times as much."""

    def text(side, size):
        if shape == "new headings":
            parts = [f"### {side}{number}\n- entry\n" for number in range(size)] if side else []
        elif shape == "shared headings":
            parts = [f"### part{number}\n- entry\n" for number in range(size)] + [f"- {side}\n"] * bool(side)
        else:
            parts = [f"- entry{number}\n" + f"- {side}{number}\n" * bool(side) for number in range(size)]
        return "## Unreleased\n" + "".join(parts)

    def cost(size):
        versions = [text(side, size) for side in ("", "ours", "theirs")]
        began = time.thread_time()
        assert merged(*versions)
        return time.thread_time() - began

    assert min(cost(8000) for _ in range(2)) < 24 * min(cost(1000) for _ in range(2))


def test_converting_all_line_endings_on_one_side_is_a_conflict():
    ours, theirs = (f"## Unreleased\n\n- {entry}\n\n{OLD}" for entry in "AB")
    assert merged("## Unreleased\n\n" + OLD, ours.replace("\n", "\r\n"), theirs) is None


@pytest.mark.parametrize(
    ("ours", "theirs"),
    [
        ("- A\n\n```diff\n- a()\n```\n", "- B\n\n```diff\n- b()\n```\n"),
        ("- A\nContributed by Ann.\n", "- B\nContributed by Ann.\n"),
        ("- A\n\nTo migrate:\n\n- rename it\n", "- B\n"),
    ],
)
def test_an_entry_with_unindented_continuation_lines_is_a_conflict(ours, theirs):
    top = "## Unreleased\n\n- Earlier\n"
    assert merged(f"{top}\n{OLD}", f"{top}{ours}\n{OLD}", f"{top}{theirs}\n{OLD}") is None
