"""Ben renames a name everywhere, also in a line that Ana has edited, and then renames it back."""

import pytest

from tests.changes.recorded import Recorded

HEAD = "f(old)\nz\ng(old)\n"


@pytest.fixture
def repo(box):
    made = Recorded(box, {"code": HEAD})
    made.edit("ana", "code", "f(old)", "f(old, 1)")
    made.write("ben", "code", made.read("code").replace("old", "new"))
    return made


@pytest.mark.parametrize("is_rename_committed", [False, True])
def test_a_commit_has_the_old_name_everywhere(repo, is_rename_committed):
    if is_rename_committed:
        repo.synapse("commit", "-m", "rename", "--of", "ben")
        repo.record("ben")
    repo.write("ben", "code", repo.read("code").replace("new", "old"))
    repo.write("ben", "code", repo.read("code") + "end\n")
    repo.synapse("commit", "-m", "rename back", "--of", "ben")
    assert repo.git("show", "HEAD:code") == HEAD + "end\n"
