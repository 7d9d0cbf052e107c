"""`alone` warns of stale builds and mismatched packages in its private copy, and its advice works."""

import os

import pytest


def told(project, line, **given):
    """Run a shell line with `alone` on ana's changes, and return the standard error."""
    return project.box.synapse("alone", "--of", "ana", "--", "sh", "-c", line, **given).err


def test_an_old_build_is_named_until_it_is_rebuilt(project):
    build = "mkdir -p build src/__pycache__; cp -p src/shop.py build"
    project.edit("ana", "src/shop.py", "base", "one")
    assert "earlier run" not in told(project, f"{build}; touch src/__pycache__/x.pyc")
    project.synapse("commit", "-m", "one", "--of", "ana")
    project.write("ana", "notes.md", "prose\n")
    assert not told(project, "true")
    project.edit("ana", "src/shop.py", "one", "two")
    for _ in range(2):
        assert "note: build in the private copy is from an earlier run" in told(project, "true")
    cargo = project.box.write("cargo", "#!/bin/sh\n", cwd=project.root.parent)
    cargo.chmod(0o755)
    assert not project.box.synapse("alone", "--of", "ana", "--", str(cargo), "test").err
    assert not told(project, build)


def test_the_advised_command_copies_new_files_into_the_checkout(project):
    project.write("ana", "new", "1\n")
    text = told(project, "mkdir shots; echo new >'shots/a b'", cwd=project.root / "src")
    project.box.done("sh", "-c", text.partition("To bring that over: ")[2], cwd=project.root / "src")
    assert project.read("src/shots/a b") == "new\n"


def test_the_advice_never_copies_over_other_writers_work(project):
    project.edit("ana", "long.txt", "line 2\n", "by ana\n")
    project.edit("ben", "long.txt", "line 9\n", "by ben\n")
    for line in ("echo x >>long.txt", f"echo x >>src/shop.py; echo meanwhile >>{project.root}/src/shop.py"):
        text = told(project, line)
        assert "run the command in the checkout" in text and "cp " not in text


@pytest.fixture
def installed(project, tmp_path):
    """The project, with an `npm` that installs by copying the lock file."""
    npm = project.box.write(
        "tools/npm", "#!/bin/sh\nrm -f node_modules/a; cp package-lock.json node_modules/a\n", cwd=tmp_path
    )
    npm.chmod(0o755)
    project.box.env["PATH"] = f"{npm.parent}:{project.box.env['PATH']}"
    project.run("you", "echo 1 >package-lock.json; mkdir node_modules; npm ci; git add .; git commit -qm lock")
    project.write("ana", "new", "1\n")
    return project


def test_the_advised_install_in_the_copy_works_from_a_subdirectory(installed):
    installed.run("ben", "echo 2 >package-lock.json; npm ci")
    text = told(installed, "grep 1 ../node_modules/a", cwd=installed.root / "src")
    advice = text.splitlines()[-1].partition("in one command: ")[2]
    assert installed.box.done("sh", "-c", f"{advice} 2>&1", cwd=installed.root / "src").strip() == "1"
    assert installed.read("node_modules/a") == "2\n"


def test_a_failure_names_a_lock_file_that_nobody_has_installed(installed):
    installed.run("you", "echo 2 >package-lock.json; git commit -qm pulled package-lock.json")
    os.utime(installed.root / "node_modules/a", (1, 1))
    installed.run("ana", told(installed, "grep 2 node_modules/a").partition("in the checkout: ")[2])
    assert installed.seen("cat node_modules/a", "--of", "ana") == "2\n"
