"""Entries that two branches add at the same place of a changelog are both kept.

Any other conflict in a changelog is reported as a conflict.
"""

import random

import pytest

from synapse_git.merging import changelogs

TOP, REST = "# Changes\n\n## Unreleased\n\n", "- Old\n\n## 1.0\n\n- First\n"


def merged(base, ours, theirs):
    content = changelogs.with_both_entries(base.encode(), ours.encode(), theirs.encode())
    return content and content.decode()


@pytest.mark.parametrize(
    ("ours", "theirs", "both"),
    [
        ("- A\n", "- B\n", "- A\n- B\n"),
        ("- A\n  more\n\n", "- B\n  more\n\n", "- A\n  more\n\n- B\n  more\n\n"),
        ("* A\n", "* A\n* B\n", "* A\n* B\n"),
        ("- A\n", "## 1.1\n\n- B\n", None),
        ("### New\n\n- A\n\n", "### New\n\n- B\n\n", "### New\n\n- A\n- B\n\n"),
        ("New\n---\n\nSoon\n\n-   A\n", "New\n---\n\nSoon\n\n-   B\n", "New\n---\n\nSoon\n\n-   A\n-   B\n"),
        ("2.0\n---\n\nSoon\n\n-   A\n", "2.0\n---\n\nSoon\n\n-   B\n", None),
        ("### New\n\n- A\n\n", "### Fixed\n\n- B\n\n", None),
        ("### New\n\n- A\n\n", "### New\n\n- B\n\n### Fixed\n\n", None),
        ("- A\n", "- B\n\nVersion 1.1\n-----------\n\n", None),
        ("- A\n", "- v1.1.0\n  - B\n", None),
        ("- A\n", "  - a detail of the entry above\n", None),
        ("  - A\n- C\n  - D\n", "  - B\n", None),
        ("  - A\n", "  - B\n- C\n", None),
        ("- A\n", "A paragraph.\n", None),
        ("- A\n", "- B\0\n", None),
    ],
)
def test_only_entries_are_merged(ours, theirs, both):
    assert merged(TOP + REST, TOP + ours + REST, TOP + theirs + REST) == (both and TOP + both + REST)


def test_a_release_or_reworded_neighbour_conflicts_but_distant_edits_merge():
    theirs = TOP + "- B\n" + REST
    assert merged(TOP + REST, TOP.replace("Unreleased", "1.1") + "- A\n" + REST, theirs) is None
    assert merged(TOP + REST, TOP + REST.replace("Old", "Older"), theirs) is None
    mended = REST.replace("First", "The first")
    assert merged(TOP + REST, TOP + "- A\n" + mended, theirs) == TOP + "- A\n- B\n" + mended


@pytest.mark.parametrize("end", ["\n", "\r\n"])
def test_line_endings_are_kept_even_without_a_final_newline(end):
    base = f"- 1{end}- 2"
    assert merged(base, f"{base}{end}- A", f"{base}{end}- B") == f"{base}{end}- A{end}- B"


def test_entries_added_anywhere_keep_their_places():
    chance = random.Random(1)
    for _ in range(200):
        slots = [{side: [f"- {side} {at} {n}\n" for n in range(chance.randrange(3))] for side in "AB"} for at in "wxyz"]

        def version(sides, slots=slots):
            return "- old\n".join(
                "".join(*slot[side] for side in sides) + f"- at {number}\n" for number, slot in enumerate(slots)
            )

        assert merged(version(""), version("A"), version("B")) == version("AB")


def add_entry(text):
    return f"{{ head -n 4 NEWS.md; echo '{text}'; tail -n +5 NEWS.md; }} >new; mv new NEWS.md"


def begin(project):
    (project.root / "NEWS.md").write_text(TOP + REST)
    project.commit("true")


def test_branches_that_add_entries_all_land_as_predicted(project):
    begin(project)
    project.branch("a", add_entry("- Alpha"))
    reworded = project.branch("b", add_entry("- Bta"))
    project.sh("sed s/Bta/Beta/ NEWS.md >new; mv new NEWS.md; git commit -qam typo", reworded)
    project.branch("heading", add_entry("## 1.1"))

    predicted = project.box.synapse("conflicts", "--json", cwd=project.root).json()
    assert [[file["path"] for file in pair["files"]] for pair in predicted["conflicts"]] == [["NEWS.md"]] * 2
    assert predicted["resolved_by_land"] == ["NEWS.md"]
    plan = {row["branch"]: row["notes"] for row in project.land("--all", "--dry-run", "--json").json()["branches"]}
    assert plan == {"a": [], "b": [], "heading": ["it will conflict with a and b"]}

    before = project.at("heading")
    ended = project.land("--all")
    assert "kept both its new entries and those of main in NEWS.md" in ended.out
    assert ended.out.endswith("\n2 landed, 1 failed (heading)\n")
    assert (project.root / "NEWS.md").read_text() == TOP + "- Alpha\n- Beta\n" + REST
    assert project.sh("git log -2 --format=%s") == "typo\nb"
    assert project.at("heading") == before


def test_a_branch_that_adds_a_section_lands_commit_by_commit(project):
    (project.root / "NEWS.md").write_text(TOP + "## 1.0\n\n- First\n")
    project.commit("true")
    one = project.branch("one", add_entry("### Aded\n\n- Crt\n"))
    project.sh("sed 's/Aded/Added/; s/Crt/Cart/' NEWS.md >new; mv new NEWS.md; git commit -qam typos", one)
    project.commit(add_entry("### Fixed\n\n- Till\n"))
    assert project.outcome("one")["status"] == "landed"
    sections = "### Fixed\n\n- Till\n\n### Added\n\n- Cart\n\n"
    assert (project.root / "NEWS.md").read_text() == TOP + sections + "## 1.0\n\n- First\n"


def test_a_merge_keeps_both_entries_and_names_only_the_other_conflict(project):
    begin(project)
    one = project.branch("one", add_entry("- One") + "; echo one >src/a.py")
    project.commit(add_entry("- Main") + "; echo main >src/a.py")
    assert project.outcome("one", "--merge")["paths"] == ["src/a.py"]
    assert project.status(one) == "## one"
    project.sh("echo main >src/a.py; git commit -qam agree", one)
    assert project.outcome("one", "--merge")["status"] == "landed"
    assert (project.root / "NEWS.md").read_text() == TOP + "- Main\n- One\n" + REST
