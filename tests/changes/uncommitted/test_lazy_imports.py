"""Two agents add names to one `lazy` import of Python 3.15."""

import pytest

from tests.changes.recorded import Recorded


@pytest.mark.parametrize("start", ["lazy from core import", "lazy import"])
def test_each_name_is_committed_with_its_writer(box, start):
    repo = Recorded(box, {"shop.py": f"{start} a\n"})
    repo.write("ana", "shop.py", f"{start} a, b\n")
    repo.write("ben", "shop.py", f"{start} a, b, c\n")
    repo.synapse("commit", "-m", "c", "--of", "ben")
    assert repo.git("show", "HEAD:shop.py") == f"{start} a, c\n"
