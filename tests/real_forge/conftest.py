"""The Gitea server that the tests of one process share."""

import pytest

from tests.support import gitea


@pytest.fixture(scope="session")
def forge(tmp_path_factory):
    assert not gitea.MISSING, gitea.MISSING
    with gitea.started(tmp_path_factory.mktemp("gitea", numbered=False)) as server:
        yield server
