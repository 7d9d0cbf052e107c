"""Git moves a new file along with a folder that the other side has renamed. That must overwrite no ignored file."""

import pytest

from tests.landing.rebases import REBASE, change, commit, rebase, upstream

RENAME, ADD = "git mv old new", "echo sample >old/local.cfg"
LANDINGS = ["--rebase origin/main", "origin/main", "--no-pr", "--merge", "--squash", "--pr", "--pr --merge"]


@pytest.fixture
def work(project, cart):
    """The worktree `cart`. It and main have the folder `old`, and ignore the .cfg files in `new`."""
    upstream(project, "mkdir old; seq 9 >old/a; seq 50 60 >old/b; echo '/new/*.cfg' >.gitignore")
    project.sh("git merge -q --ff-only origin/main; git config merge.directoryRenames true")
    project.sh("git merge -q --ff-only origin/main", cart)
    return cart


def diverge(project, work, on_main, on_branch):
    commit(project, work, on_branch)
    upstream(project, on_main)
    project.sh("git merge -q --ff-only origin/main")


@pytest.mark.parametrize("options", LANDINGS)
@pytest.mark.parametrize("sides", [(RENAME, ADD), (ADD, RENAME)], ids=["main renames", "the branch renames"])
def test_a_file_that_moves_with_its_folder_overwrites_no_ignored_file(project, work, sides, options):
    diverge(project, work, *sides)
    project.sh("mkdir -p new; echo secret >new/local.cfg", work)
    outcome = project.outcome(*options.split(), cwd=work)
    assert (work / "new/local.cfg").read_text() == "secret\n"
    assert outcome["paths"] == ["new/local.cfg"]


@pytest.mark.parametrize("options", LANDINGS[:3])
def test_other_ignored_files_in_a_renamed_folder_are_no_obstacle(project, work, options):
    diverge(project, work, RENAME, ADD)
    project.sh("mkdir new; echo secret >new/other.cfg", work)
    assert project.outcome(*options.split(), cwd=work)["status"] == "landed"
    assert project.sh("cat new/local.cfg new/other.cfg", work) == "sample\nsecret"


def test_an_ignored_namesake_is_no_obstacle_if_the_folder_stays(project, work):
    diverge(project, work, "mkdir new; git mv old/a new", ADD)
    project.sh("mkdir new; echo secret >new/local.cfg", work)
    assert rebase(project, work)["status"] == "landed"


def test_the_default_setting_overwrites_no_ignored_file_either(project, work):
    """By default Git reports a conflict, but still writes the file to its new place."""
    diverge(project, work, RENAME, ADD)
    project.sh("git config --unset merge.directoryRenames; mkdir new; echo secret >new/local.cfg", work)
    rebase(project, work)
    assert (work / "new/local.cfg").read_text() == "secret\n"


def test_an_ignored_file_in_the_checkout_of_main_is_kept(project, work):
    diverge(project, work, RENAME, ADD)
    project.sh("echo secret >new/local.cfg")
    assert project.outcome("cart")["paths"] == ["new/local.cfg"]
    assert project.sh("cat new/local.cfg") == "secret"


@pytest.mark.parametrize("addition", [ADD, "mkdir new; echo sample >new/local.cfg; git add -f new"])
def test_an_ignored_file_that_appears_during_a_pause_is_kept(project, work, addition):
    commit(project, work, change(10, "mine"))
    diverge(project, work, f"{change(10, 'theirs')}; {RENAME}", addition)
    project.sh(f"! {REBASE}; echo both >n; git add n; echo secret >new/local.cfg", work)
    assert rebase(project, work)["paths"] == ["new/local.cfg"]
    assert project.sh("mv new/local.cfg ../kept; cat ../kept", work) == "secret"
    assert rebase(project, work)["status"] == "landed"
