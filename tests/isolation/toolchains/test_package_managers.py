"""The private copy of `alone` handles the file layouts of Poetry, pnpm, pip and setuptools."""

import json

import pytest

from tests.isolation.dependencies import install_with_pnpm, poetry_virtualenv, virtualenv

HALF_DONE = 'print("half done")\n'


@pytest.fixture
def poetry_cache(project, box):
    project.run("you", "touch pyproject.toml src/pyproject.toml; git add .; git commit -qm projects")
    (box.home / ".cache/pypoetry").mkdir(parents=True)
    return box.home / ".cache/pypoetry/virtualenvs"


def test_each_poetry_project_gets_the_virtualenv_that_poetry_would_use(project, box, poetry_cache):
    chosen = poetry_virtualenv(box, poetry_cache, project.root)
    (chosen / "shop.pth").write_text(f"{project.root}/src\n")
    poetry_virtualenv(box, poetry_cache, project.root, "3.12")
    poetry_virtualenv(box, poetry_cache, project.root.parent, "3.13")
    stem = chosen.parents[2].name.removesuffix("-py3.11")
    (poetry_cache / "envs.toml").write_text(f'[{stem}]\nminor = "3.11"\n')
    box.write("src/poetry.toml", f'[virtualenvs]\nin-project = false\npath = "{box.home}/elsewhere"\n')
    poetry_virtualenv(box, box.home / "elsewhere", project.root / "src", "3.9")
    project.write("ana", "src/shop.py", HALF_DONE)
    line = ".venv/bin/shop; src/.venv/bin/python -c 'import dep'; echo $POETRY_VIRTUALENVS_IN_PROJECT; git status -s"

    for _ in range(2):
        assert project.seen(line, "--clean") == "dep of 3.11\nbase\ndep of 3.9\ntrue\n"


def test_a_deleted_poetry_virtualenv_is_removed_from_the_copy(project, box, poetry_cache):
    poetry_virtualenv(box, poetry_cache, project.root)
    project.seen("test -e .venv")
    box.done("rm", "-r", poetry_cache)
    project.seen("test ! -e .venv")


@pytest.mark.parametrize(
    ("distribution", "origin", "stays"),
    [
        ("dep-1.0", None, True),
        ("extra-1.0", None, True),
        ("shop-1.0", {"dir_info": {"editable": True}}, True),
        ("dep-2.0", None, False),
        ("shop-1.0", {"dir_info": {}}, False),
    ],
)
def test_a_package_installed_in_the_copy_is_kept_unless_it_shadows_something(project, box, distribution, origin, stays):
    site = virtualenv(box, project.root / ".venv")
    (site / "dep-1.0.dist-info").mkdir()
    folder = f"{site.relative_to(project.root)}/{distribution}.dist-info"
    project.seen(f"mkdir {folder}" + (f"; echo '{json.dumps(origin)}' >{folder}/direct_url.json" if origin else ""))
    assert (project.alone(f"test -e {folder}")["status"] == 0) == stays


def test_a_program_that_was_removed_in_the_copy_comes_back(project, box):
    (virtualenv(box, project.root / ".venv") / "shop.pth").write_text(f"{project.root}/src\n")
    project.seen("rm .venv/bin/shop")
    assert project.seen(".venv/bin/shop") == "base\n"


def test_a_strict_editable_install_points_into_the_copy(project, box):
    links = project.root / "build/__editable__.shop-1.0-py3-none-any"
    links.mkdir(parents=True)
    (links / "shop.py").symlink_to(project.root / "src/shop.py")
    (virtualenv(box, project.root / ".venv") / "__editable__.shop-1.0.pth").write_text(f"{links}\n")
    project.write("ana", "src/shop.py", HALF_DONE)
    answer = project.alone(".venv/bin/shop", "--clean")
    assert (answer["out"], answer["notes"]) == ("base\n", [])


def test_a_local_package_of_pnpm_has_only_the_writers_changes(project, box):
    project.run("you", """echo '{"name": "@shop/lib"}' >src/package.json; git add .; git commit -qm package""")
    project.write("ana", "src/shop.py", HALF_DONE)
    project.write("ana", "src/new.js", "by ana\n")
    box.write("src/built.local", "built\n" * 200_000)
    package = install_with_pnpm(box, project.root, "src", ("shop.py", "new.js", "built.local"))
    box.write("node_modules/.pnpm-workspace-state-v1.json", f'"{project.root}"\n')
    line = f"cat node_modules/.pnpm-w*; cd {package}; ls; cat shop.py; echo overwritten >shop.py"
    before = project.picture()

    for _ in range(2):
        answer = project.alone(line, "--clean")
        assert answer["out"] == f'"{answer["copy"]}"\nbuilt.local\nshop.py\nprint("base")\n'
    assert project.seen(line, "--of", "ana").endswith(f"new.js\nshop.py\n{HALF_DONE}")
    assert project.picture() == before
