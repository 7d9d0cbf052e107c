"""Ana has edited two adjacent lines. Ben puts some of them under an `if`, and commits without her edits."""

import pytest

from tests.changes.recorded import Recorded


def function(*body):
    return "def main():\n" + "".join(f"    {line}\n" for line in (*body, "return 0"))


@pytest.mark.parametrize(
    "writes",
    [
        [("if x:", "    first({})", "second({})")],
        [("first({})", "if x:", "    second({})")],
        [("if x:", "    first({})", "    second({})")],
        [("if x:", "    first({})", "    second({})"), ("if x:", "    first({})", "second({})")],
    ],
    ids=["first", "second", "both", "both and then only the first"],
)
def test_only_the_lines_that_were_indented_are_committed_indented(box, writes):
    repo = Recorded(box, {"a.py": function("first()", "second()")})
    repo.write("ana", "a.py", function("first(1)", "second(1)"))
    for body in writes:
        repo.write("ben", "a.py", function(*body).replace("{}", "1"))
    repo.synapse("commit", "-m", "wrap", "--of", "ben")
    assert repo.git("show", "HEAD:a.py") == function(*writes[-1]).replace("{}", "")


def test_a_rewritten_line_is_indented_with_the_first_line_of_its_replacement(box):
    repo = Recorded(box, {"a.py": "def main():\n    log()\n    count += 1\n"})
    later = "\n\ndef other():\n    return 1\n"
    repo.write("ana", "a.py", "def main():\n    log()\n    Counter(a).bump()\n" + later)
    repo.write("ben", "a.py", "def main():\n    with lock:\n        log()\n        Counter(a).bump()\n" + later)
    repo.synapse("commit", "-m", "lock", "--of", "ben")
    assert repo.git("show", "HEAD:a.py") == "def main():\n    with lock:\n        log()\n        count += 1\n"


@pytest.mark.parametrize("replacements", [["begin(job, 1)", "labour(job, 2)", "done(job, 3)"], ["go(1)", "end(2)"]])
def test_only_the_first_of_several_rewritten_lines_is_indented(box, replacements):
    repo = Recorded(box, {"a.py": function("start(job)", "work(job)", "finish(job)")})
    repo.write("ana", "a.py", function(*replacements))
    repo.write("ben", "a.py", function("if x:", f"    {replacements[0]}", *replacements[1:]))
    repo.synapse("commit", "-m", "wrap", "--of", "ben")
    assert repo.git("show", "HEAD:a.py") == function("if x:", "    start(job)", "work(job)", "finish(job)")
