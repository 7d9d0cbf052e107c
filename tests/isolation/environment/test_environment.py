"""The private copy has the dependencies, settings and editable installs, without paths into the original checkout."""

import sys

import pytest

from tests.isolation.dependencies import virtualenv
from tests.support.box import PROGRAMS
from tests.support.permissions import CONFINED, needs_modes

FINDER = """
import sys, importlib.util
MAPPING = {{'shop': {source!r}}}
class Finder:
    def find_spec(name, *_):
        return importlib.util.spec_from_file_location(name, MAPPING[name]) if name in MAPPING else None
def install():
    sys.meta_path.append(Finder)
"""


@pytest.mark.parametrize(("place", "kind"), [("repo/.venv", "finder"), ("elsewhere", "path")])
def test_an_editable_install_points_into_the_copy(project, box, place, kind):
    directory = project.root.parent / place
    site = virtualenv(box, directory)
    if kind == "path":
        (site / "_shop.pth").write_text(f"{project.root}/src")
    else:
        (site / "__editable__.shop.pth").write_text("import shop_finder; shop_finder.install()")
        (site / "shop_finder.py").write_text(FINDER.format(source=f"{project.root}/src/shop.py"))
    project.write("ana", "src/shop.py", 'print("half done")\n')
    activated = {"VIRTUAL_ENV": str(directory), "PATH": f"{box.env['PATH']}:{directory}/bin"}
    install = "import sysconfig; open(sysconfig.get_path('purelib') + '/new.py', 'w')"

    assert project.seen(f'shop; "$VIRTUAL_ENV"/bin/python -c "{install}"', env=activated) == "base\n"

    assert not (site / "new.py").exists()
    assert box.done(directory / "bin/shop") == "half done\n"
    check = "import shop; assert 'alone' in shop.__file__"
    assert box.synapse("alone", "--", directory / "bin/python", "-c", check).code == 0
    assert project.seen(f". {directory}/bin/activate; shop") == "base\n"


def test_environment_variables_and_user_site_packages_point_into_the_copy(project, box):
    project.write("ana", "src/shop.py", 'print("half done")\n')
    paths = {
        "PYTHONPATH": f"{project.root}/src",
        "DB": f"sqlite:///{project.root}/db",
        "GIT_DIR": f"{project.root}/.git",
    }
    answer = project.alone(f'{sys.executable} -c "import shop"; echo $DB $GIT_DIR', env=paths)
    assert answer["out"] == f"base\nsqlite:///{answer['copy']}/db\n"

    site = box.home / ".local/lib/python3.11/site-packages"
    box.write(str(site / "shop.pth"), f"{project.root}/src\nimport finder\n")
    box.write(str(site / "finder.py"), f"MAPPING = {{'shop': '{project.root}/src/shop'}}")
    answer = project.alone("echo $PYTHONPATH")
    assert answer["out"] == f"{answer['copy']}/src\n" and "Use a virtualenv" in answer["notes"][-1]


def test_sources_that_only_the_original_has_are_used_and_named(project, box):
    box.write("data/clone/library.py", "")
    (virtualenv(box, project.root / ".venv") / "library.pth").write_text(f"{project.root}/data/clone\n")
    answer = project.alone(".venv/bin/python -c 'import library'", "--clean")
    assert not answer["status"] and "still imports from" in answer["notes"][0]


def test_node_modules_is_a_copy_whose_workspace_links_stay_inside(project, box):
    modules = project.root / "node_modules"
    for path in ("dep/index.js", "gone/index.js", ".cache/built"):
        box.write(f"node_modules/{path}", "1\n")
    box.write("node_modules/.bin/tool", f'echo "{modules}"\n').chmod(0o755)
    (modules / "relative").symlink_to("../src")
    (modules / "absolute").symlink_to(project.root / "src")
    project.write("ana", "src/shop.py", "half done\n")
    before = project.picture()

    answer = project.alone("cd node_modules; cat */shop.py; .bin/tool; test ! -e .cache && echo x >>dep/index.js")

    assert answer["out"] == 'print("base")\n' * 2 + f"{answer['copy']}/node_modules\n" and not answer["status"]
    assert project.picture() == before
    box.done("sh", "-c", "rm -r node_modules/gone; echo 22 >node_modules/dep/new.js")
    assert project.seen("cat node_modules/*/*.js") == "1\n22\n"


def test_small_and_included_ignored_files_are_copied_but_build_output_is_not(project, box):
    project.run("you", "echo data/wanted >.worktreeinclude; git add .; git commit -qm include")
    for path in ("../secret", "src/a.local", "build/out", "data/wanted", "data/unwanted"):
        box.write(path, f"{path}\n")
    box.write("large.local", "x" * 2_000_000)
    (project.root / ".env").symlink_to("../secret")
    listing = "git ls-files --others --ignored --exclude-standard"

    assert project.seen(f"{listing}; echo changed >.env").split() == [".env", "data/wanted", "src/a.local"]

    (project.root / "src/a.local").unlink()
    assert project.seen(f"{listing}; cat .env").split() == [".env", "data/wanted", "../secret"]


@needs_modes
def test_an_unreadable_ignored_file_is_reported_and_its_old_copy_removed(project, box):
    box.write(".env", "KEY=1\n")
    assert project.seen("cat .env") == "KEY=1\n"
    box.write(".env", "KEY=2\n").chmod(0)
    ended = box.run(*CONFINED, PROGRAMS / "synapse-git", "alone", "--", "test", "!", "-e", ".env")
    assert ended.code == 0 and "not copied (no read permission): .env" in ended.err, ended.text
