"""One agent moves or indents a function in which another has uncommitted lines."""

import pytest

from tests.changes.recorded import Recorded

LOAD = """\
def load(path):
    data = open(path).read()
    rows = data.splitlines()
    return rows


"""
REST = """\
def save(path, rows):
    out = open(path, "w")
    out.write("".join(rows))
    out.flush()
    out.close()


"""


@pytest.fixture
def repo(box):
    return Recorded(box, {"m.py": LOAD + REST})


def move_down(load):
    return {"m.py": REST + load}


def move_out(load):
    return {"m.py": REST, "loading.py": load}


def indent(load):
    first, *body = load.rstrip().splitlines(keepends=True)
    indented = "".join(f"    {line}" for line in body)
    return {"m.py": f"{first}    try:\n{indented}\n    finally: pass\n\n\n{REST}"}


@pytest.mark.parametrize("displace", [move_down, move_out, indent])
@pytest.mark.parametrize(("old", "new"), [("open(path)", "open(path, 'rb')"), ("return rows", "return sorted(rows)")])
def test_a_changed_line_of_head_is_not_left_behind_at_its_old_place(box, repo, displace, old, new):
    repo.edit("ana", "m.py", old, new)
    for path, text in displace(LOAD.replace(old, new)).items():
        box.write(path, text)
    repo.record("bob")
    written = repo.read("m.py")

    refused = box.synapse("commit", "-m", "x", "--of", "bob")
    assert refused.code == 1 and "ana" in refused.err
    assert ("m.py", "built_on") in [(place.path, place.why) for place in repo.undo("ana", dry_run=True).left]

    repo.synapse("commit", "-m", "x", "--of", "bob", "--of", "ana")
    assert repo.git("show", "HEAD:m.py") == written
