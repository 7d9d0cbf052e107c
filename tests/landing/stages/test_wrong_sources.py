"""`land` warns where a worktree's tests may have used the sources of the main checkout."""

from synapse_git.isolation.prepare import missing
from tests.isolation.dependencies import virtualenv


def test_an_active_virtualenv_outside_the_checkout_is_prepared_for_a_worktree(project):
    outside = project.root.parent / "venv"
    (virtualenv(project.box, outside) / "shop.pth").write_text(f"{project.root}/src\n")
    one, env = str(project.branch("one")), project.box.env
    assert missing.in_worktree(one, env) == []
    assert missing.in_worktree(one, env | {"VIRTUAL_ENV": str(outside)}) == [".venv"]

    activate = outside / "bin/activate"
    activate.write_text(activate.read_text().replace(str(outside), f"{project.root}/../venv"))  # as uv writes it
    project.sh("synapse-git prepare one", env={"VIRTUAL_ENV": str(outside)})
    assert project.sh(". .venv/bin/activate; command -v python", one) == f"{one}/.venv/bin/python"


def test_land_warns_of_an_environment_that_imports_the_main_checkout(project):
    project.commit("printf '.venv\\nnode_modules\\n' >.gitignore")
    project.sh("mkdir -p node_modules/@shop; ln -s ../../src node_modules/@shop/app")
    (virtualenv(project.box, project.root / ".venv") / "shop.pth").write_text(f"{project.root}/src\n")
    project.tests("test ! -e red.txt")

    (project.branch("green") / ".venv").symlink_to(project.root / ".venv")
    assert "imports the project from" in project.outcome("green", "--remove")["notes"][0]

    (project.branch("red") / "node_modules").symlink_to(project.root / "node_modules")
    assert "@shop/app points to the sources in" in project.land("--json", "red").json()["notes"][0]

    project.branch("plain")
    assert project.outcome("plain")["notes"] == []

    for name, search_path, is_right in (("own", "src", True), ("full", '"$PWD/src:lib"', True), ("other", ".", False)):
        project.tests(f"PYTHONPATH={search_path} true")
        (project.branch(name) / ".venv").symlink_to(project.root / ".venv")
        assert (project.outcome(name)["notes"] == []) == is_right
