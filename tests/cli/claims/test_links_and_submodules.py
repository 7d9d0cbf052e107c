"""A claim covers what its holder means, and a release says what it leaves unprotected."""

import pytest


@pytest.fixture
def linked(place):
    (place.cwd / "docs/icon.py").symlink_to("../src/a.py")
    (place.cwd / "docs/code").symlink_to("../src")
    return place


@pytest.fixture
def with_submodule(place):
    library = place.cwd.parent / "library"
    place.done("git", "clone", "-q", ".", library)
    place.done("git", "-c", "protocol.file.allow=always", "submodule", "add", "-q", library, "vendor/lib")
    place.done("git", "commit", "-qm", "add a submodule")
    return place


@pytest.mark.parametrize("link", ["docs/icon.py", "docs/code"])
def test_a_claim_on_a_link_covers_its_target_until_released(linked, link):
    linked.done("synapse-git", "claim", link, agent="ana")
    assert linked.synapse("claim", "src/a.py", agent="bob").code == 1
    linked.done("synapse-git", "release", link, agent="ana")
    linked.done("synapse-git", "claim", "src/a.py", agent="bob")
    assert linked.synapse("check", link, agent="ana").code == 1


def test_a_run_on_a_link_covers_its_target(linked):
    check = ("synapse-git", "check", "src/a.py", "--agent", "bob")
    assert "SCOPE_CONFLICT" in linked.synapse("run", "docs/icon.py", "--", *check).out


@pytest.mark.parametrize("target", ["../..", "../.git/config", "loop"])
def test_a_link_without_a_claimable_target_is_claimed_alone(place, target):
    (place.cwd / "docs/loop").symlink_to(target)
    assert place.synapse("claim", "docs/loop", "--json").json()["paths"] == ["docs/loop"]


@pytest.mark.parametrize("path", ["vendor", "vendor/lib", "vendor/lib/src/a.py"])
def test_a_submodules_claim_says_that_it_counts_in_this_project_only(with_submodule, path):
    assert "not in other projects that have the submodule vendor/lib" in with_submodule.synapse("claim", path).err
    assert "submodule" not in with_submodule.synapse("claim", "src").err


@pytest.mark.parametrize("release", [("paint",), ("--all",), ("src",)])
def test_a_release_names_the_uncommitted_files_under_its_paths(place, release):
    place.done("synapse-git", "claim", "src", "-t", "paint")
    for path in ("src/a.py", "src/[new] o'clock.png", "docs/elsewhere.md"):
        place.write(path)
    released = place.synapse("release", *release)
    assert released.code == 0 and "elsewhere" not in released.err
    assert "not committed" in released.err and "src/a.py, src/[new] o'clock.png" in released.err


def test_a_release_is_silent_about_committed_and_kept_files(place):
    place.done("synapse-git", "claim", "src/a.py", "src/b.py")
    place.write("src/b.py")
    assert place.synapse("release", "src/a.py").err == ""


def test_a_release_from_elsewhere_looks_in_the_claims_worktree(place):
    place.done("synapse-git", "claim", "src/a.py", "-t", "paint", "--shared")
    place.write("src/a.py")
    assert "not committed" in place.synapse("release", "paint", cwd=place.cwd.parent).err


def test_a_release_names_an_uncommitted_file_in_a_submodule(with_submodule):
    with_submodule.done("synapse-git", "claim", "vendor/lib/src/a.py")
    with_submodule.write("vendor/lib/src/a.py")
    assert "this claim: vendor/lib/src/a.py" in with_submodule.synapse("release").err
