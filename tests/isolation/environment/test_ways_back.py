"""Files that are carried into the private copy must not point back into the original checkout.

Their paths are redirected into the copy. Where that is impossible, a note says so.
"""

import json
import os
import sqlite3
from contextlib import closing

import pytest

from synapse_git.isolation.alone import places
from synapse_git.isolation.toolchains import cargo, yarn
from tests.isolation.dependencies import virtualenv

HALF_DONE = 'print("half done")\n'


def test_paths_in_settings_are_redirected_into_the_copy_in_any_spelling(project, box):
    project.run("you", "echo data/app.ini >.worktreeinclude; git add .; git commit -qm include")
    box.write(".env", f'\ufeffA="{project.root}"\r\nB=sqlite:///{project.root}?mode=rw\r\nC={project.root}-old\r\n')
    box.write("data/app.ini", "a = ~/repo/db\nb = ${HOME}/repo\n")
    answer = project.alone("cat .env data/app.ini", "--clean", env={"HOME": str(project.root.parent)})
    copy = answer["copy"]
    assert answer["notes"] == []
    assert (
        answer["out"]
        == f'\ufeffA="{copy}"\nB=sqlite:///{copy}?mode=rw\nC={project.root}-old\na = {copy}/db\nb = {copy}\n'
    )


def test_a_path_that_cannot_be_redirected_is_named(project, box):
    project.run("you", 'echo "DB=$PWD/db" >.env.test; git add .; git commit -qm settings')
    (project.root / ".env").write_text(f"DB={project.root}/db\n", encoding="utf-16")
    assert project.alone("true", "--clean")["notes"] == [
        "a path in .env, .env.test points into the original checkout. Make it relative"
    ]


@pytest.mark.parametrize("kind", ["package", "namespace", "program"])
def test_a_link_in_a_virtualenv_points_into_the_copy(project, box, kind):
    site = virtualenv(box, project.root / ".venv")
    link, line = {
        "package": (site / "shop.py", ".venv/bin/shop"),
        "namespace": (site / "company/shop.py", ".venv/bin/python -c 'import company.shop'"),
        "program": (project.root / ".venv/bin/tool", ".venv/bin/python .venv/bin/tool"),
    }[kind]
    link.parent.mkdir(exist_ok=True)
    link.symlink_to(os.path.relpath(project.root / "src/shop.py", link.parent))
    project.write("ana", "src/shop.py", HALF_DONE)
    answer = project.alone(line, "--clean")
    assert (answer["out"], answer["notes"]) == ("base\n", [])


def test_a_package_that_is_a_snapshot_of_the_original_is_named(project, box):
    origin = {"url": project.root.as_uri(), "dir_info": {}}
    box.write(f"{virtualenv(box, project.root / '.venv')}/shop-1.0.dist-info/direct_url.json", json.dumps(origin))
    assert "package shop was installed as a copy" in project.alone("true", "--clean")["notes"][0]


def test_a_uv_virtualenv_is_complete_in_the_copy_and_the_original_is_unchanged(project, box):
    project.run("you", "touch uv.lock; git add .; git commit -qm uv")
    site = virtualenv(box, project.root / ".venv")
    with (project.root / ".venv/pyvenv.cfg").open("a") as settings:
        settings.write("uv = 0.9.0\n")
    (site / "shop.pth").write_text(f"{project.root}/src")
    origin = {"url": project.root.as_uri(), "dir_info": {"editable": True}}
    box.write(f"{site}/shop-1.0.dist-info/direct_url.json", json.dumps(origin))
    box.write(f"{site}/dep-1.0.dist-info/RECORD", "dep.py,,\n")
    os.link(site / "dep.py", box.home / "in-the-cache")
    project.write("ana", "src/shop.py", HALF_DONE)
    before, inner = project.picture(), site.relative_to(project.root)
    line = f".venv/bin/shop; cd {inner}; test dep.py -ef ~/in-the-cache && cat shop-*/*; "
    line += "echo >>dep-1.0.dist-info/RECORD; rm -r dep*"

    for _ in range(2):
        answer = project.alone(line, "--clean")
        imported, installed = answer["out"].splitlines()
        assert imported == "base" and json.loads(installed) == origin | {"url": f"file://{answer['copy']}"}
    assert project.picture() == before


def test_output_compiled_from_another_writers_source_is_left_out(project, box):
    """A bundle is copied, with a note."""
    project.run("you", "echo '*.js' >>.gitignore; touch src/x.ts src/y.ts; git add .; git commit -qm sources")
    os.utime(box.write("src/y.js"), (1e9, 1e9))
    project.write("ana", "src/x.ts", "half done\n")
    for path in ("src/x.js", "bundle.js", ".env"):
        box.write(path, "half done\n")

    answer = project.alone("ls src/*.js", "--clean")

    compiled, bundle = answer["notes"]
    assert answer["out"] == "src/y.js\n"
    assert compiled.startswith("src/x.js was not copied") and bundle.startswith("bundle.js was copied, but")
    answer = project.alone("cat src/x.js", "--of", "ana")
    assert (answer["out"], answer["notes"]) == ("half done\n", [])


def test_a_note_warns_of_dependencies_from_another_writers_lock_file(project, box):
    box.write("node_modules/dep/index.js")
    project.write("ana", "pnpm-lock.yaml", "dep: 2\n")
    assert "pnpm-lock.yaml, which is uncommitted" in project.alone("true", "--clean")["notes"][0]
    project.run("ana", "git add pnpm-lock.yaml; git commit -qm lock; echo more >>pnpm-lock.yaml")
    assert "alone --clean -- sh -c 'pnpm install && " in project.alone("true", "--clean")["notes"][0]
    assert project.alone("true", "--of", "ana")["notes"] == []


def test_files_that_were_not_copied_are_listed_only_when_the_command_fails(project, box, monkeypatch):
    project.run("you", "echo data/wanted >.worktreeinclude; git add .; git commit -qm include")
    for path in ("src/build/out", "data/wanted", "data/images/a", "src/__pycache__/x.pyc"):
        box.write(path)
    box.write(".pytest_cache/.gitignore", "*\n")
    box.write(".pytest_cache/v/last")
    box.write("large.local", "x" * 2_000_000)
    assert project.alone("true", "--clean")["notes"] == []
    assert project.alone("false", "--clean")["notes"][0].startswith("Git ignores data/images, large.local, src/build,")
    assert "src/build" not in project.alone("mkdir src/build; false", "--clean")["notes"][0]

    monkeypatch.setattr(places, "_SYSTEM_PLACES", ())  # this machine may have copies of its own there
    use = places.disk_use(box.env)
    assert use.is_complete and use.copies >= 1 and use.size_bytes > 0 and box.env["TMPDIR"] in use.describe()


def rows(path):
    with closing(sqlite3.connect(path)) as database:
        return [value for (value,) in database.execute("SELECT * FROM t")]


def test_a_copied_database_includes_the_rows_in_its_wal(project, box):
    project.run("you", "echo 'data/*' >.worktreeinclude; git add .; git commit -qm include")
    (project.root / "data").mkdir()
    with closing(sqlite3.connect(project.root / "data/dev?.db", isolation_level=None)) as database:
        database.executescript("PRAGMA journal_mode = WAL; CREATE TABLE t (a); INSERT INTO t VALUES (1)")
        copy = project.alone("true", "--clean")["copy"]
        assert os.listdir(f"{copy}/data") == ["dev?.db"] and rows(f"{copy}/data/dev?.db") == [1]
        database.execute("INSERT INTO t VALUES (2)")

    project.seen("echo old >'data/dev?.db-wal'", "--clean")
    project.seen("true", "--clean")

    assert os.listdir(project.root / "data") == os.listdir(f"{copy}/data") == ["dev?.db"]
    assert rows(f"{copy}/data/dev?.db") == [1, 2]


def test_a_damaged_database_is_not_copied(project):
    (project.root / "dev.local").write_bytes(b"SQLite format 3\0" + b"\xff" * 4096)
    answer = project.alone("test ! -e dev.local", "--clean")
    assert not answer["status"] and answer["notes"][0].startswith("the database dev.local was not copied")


def test_each_copy_has_its_own_cargo_target_directory(project, box):
    box.write(".cargo/config.toml", '[build]\ntarget-dir = "shared"\n', cwd=box.home)
    directories = {project.seen("echo $CARGO_TARGET_DIR", *options) for options in (["--clean"], ["--of", "you"])}
    assert len(directories) == 2 and all(path.startswith(box.env["TMPDIR"]) for path in directories)


@pytest.mark.parametrize(
    ("env", "setting", "shared"),
    [
        ({"CARGO_TARGET_DIR": "out"}, 'build.target-dir = "/shared"', {}),
        ({"CARGO_BUILD_TARGET_DIR": "/shared"}, "", {"CARGO_TARGET_DIR": "/shared"}),
        ({}, 'build.target-dir = "out"', {}),
        ({}, 'build.build-dir = "{cargo-cache-home}/b"', {"CARGO_BUILD_BUILD_DIR": "/cargo/b"}),
        ({}, 'build.build-dir = "/shared/{workspace-path-hash}"', {}),
        ({}, "no TOML", {}),
    ],
)
def test_shared_cargo_directories_are_detected(box, env, setting, shared):
    box.write(".cargo/config.toml", setting)
    root = str(box.cwd.resolve())
    assert cargo.shared_directories(root, root, {"CARGO_HOME": "/cargo", **env}) == shared


@pytest.mark.parametrize(
    ("location", "moved"),
    [
        ("./packages/app/", "./packages/app/"),
        ("../.yarn/cache/a.zip/a/", "../../../../home/me/.yarn/cache/a.zip/a/"),
        ("./.yarn/__virtual__/b-1/2/.yarn/cache/b.zip/b/", "./.yarn/__virtual__/b-1/5/home/me/.yarn/cache/b.zip/b/"),
        ("./.yarn/__virtual__/c-1/1/packages/c/", "./.yarn/__virtual__/c-1/1/packages/c/"),
    ],
)
def test_yarn_finds_its_cache_from_the_copy(location, moved):
    line = '    "packageLocation": "{}",\\\n'
    relocated = yarn.relocated_map(line.format(location).encode(), ".pnp.cjs", "/home/me/shop", "/var/tmp/x/shop")
    assert relocated.decode() == line.format(moved)


def test_paths_in_the_settings_of_coding_agents_are_not_redirected(project, box):
    settings = [".opencode/opencode.json", "opencode.json", ".claude/settings.local.json", ".github/hooks/own.json"]
    box.write(".worktreeinclude", "\n".join(settings))
    project.run("you", "cat .worktreeinclude >>.gitignore; git add .; git commit -qm include")
    for path in settings:
        box.write(path, f"deny {project.root}\n")
    answer = project.alone(f"cat {' '.join(settings)}", "--clean")
    assert (answer["out"], answer["notes"]) == (f"deny {project.root}\n" * len(settings), [])
