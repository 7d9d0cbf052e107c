"""One account and hub for all tests of a file, and a new repository for each."""

import tempfile
from pathlib import Path

import pytest

from tests.landing.project import Project
from tests.landing.remote import Remote
from tests.support.box import Box


@pytest.fixture(scope="module")
def account(tmp_path_factory):
    with Box(tmp_path_factory.mktemp("landing")) as made:
        yield made


@pytest.fixture
def project(account):
    root = account.init(f"{Path(tempfile.mkdtemp(dir=account.cwd)).name}/repo")
    account.done("synapse-git", "install", cwd=root)
    return Project(account, root)


@pytest.fixture
def remote(project):
    return Remote(project)


@pytest.fixture
def cart(project):
    """A worktree that tracks origin/main."""
    project.commit("seq 20 >n; echo '- old' >NEWS")
    project.sh("git clone -q . ../up; git -C ../up config receive.denyCurrentBranch updateInstead")
    project.sh("git remote add origin ../up; git remote set-url origin $(cd ../up; pwd); git fetch -q")
    project.sh("git branch -qu origin/main; git worktree add -q ../cart -b cart origin/main")
    return project.root.parent / "cart"
