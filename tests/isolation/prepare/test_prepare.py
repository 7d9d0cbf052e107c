"""`prepare` copies the main checkout's environment into an existing worktree, and overwrites nothing."""

import os
import signal
import subprocess
import sys
from itertools import count

import pytest

from synapse_git.isolation.prepare import missing, prepared_state
from tests.faults.dying import DIE_AT_A_STEP
from tests.faults.scale import LONG
from tests.isolation.checkouts import add_submodule, add_worktree
from tests.isolation.dependencies import virtualenv
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.box import PROGRAMS
from tests.support.permissions import CONFINED, needs_modes

INSTALLED = ("node_modules/dep/index.js", "node_modules/other/index.js", ".env")


def prepared(box, there, **given):
    ended = box.synapse("prepare", "--json", cwd=there, **given)
    assert ended.code == 0, ended.text
    return ended.json()


@pytest.mark.parametrize("place", ["../cart", "data/worktrees/cart"])
def test_a_worktree_runs_its_own_code_and_the_original_stays_as_it_is(project, box, place):
    (virtualenv(box, project.root / ".venv") / "shop.pth").write_text(f"{project.root}/src\n")
    box.write("node_modules/dep/index.js", "1\n")
    (project.root / "node_modules/shop").symlink_to(project.root / "src")
    there = add_worktree(box, project.root, place)
    box.write(".env", f"DB={project.root}/dev.db\r\nLOG={there}/log")
    box.write("src/shop.py", 'print("cart")\n', cwd=there)

    told = box.done("synapse-git", "prepare", "cart")

    assert "Copied .venv, node_modules, .env" in told and "note" not in told
    assert box.done(there / ".venv/bin/shop") == "cart\n" and box.done(project.root / ".venv/bin/shop") == "base\n"
    assert (there / "node_modules/shop").resolve() == there / "src"
    assert (there / ".env").read_bytes().decode() == f"DB={there}/dev.db\r\nLOG={there}/log"
    assert box.done("git", "status", "--short", cwd=there) == " M src/shop.py\n"
    box.done("sh", "-c", "echo 2 >>node_modules/dep/index.js", cwd=there)
    assert project.read("node_modules/dep/index.js") == "1\n"
    assert prepared_state.is_as_carried(str(there), ".env")
    box.write(".env", "MINE=1\n", cwd=there)
    assert not prepared_state.is_as_carried(str(there), ".env")


def test_alone_in_a_prepared_worktree_has_the_packages_too(project, box):
    (virtualenv(box, project.root / ".venv") / "shop.pth").write_text(f"{project.root}/src\n")
    project.synapse("install")
    there = add_worktree(box, project.root)
    prepared(box, there)
    box.write("src/shop.py", 'print("uncommitted")\n', cwd=there)
    assert project.seen(".venv/bin/shop", "--clean", cwd=there) == "base\n"


def test_nothing_is_overwritten_but_a_directory_of_caches_is_filled(project, box):
    for path in (*INSTALLED, "src/a.local", "docs/b.local"):
        box.write(path, "original\n")
    there = add_worktree(box, project.root)
    box.write(".env", f"DB={project.root}/dev.db\n", cwd=there)
    box.write("docs", "a file on this branch\n", cwd=there)
    box.write("node_modules/.vite/results", "cached\n", cwd=there)
    (there / "src/a.local").symlink_to(project.root / "src/a.local")

    answer = prepared(box, there)

    assert (answer["copied"], answer["kept"]) == (["node_modules"], [".env", "docs/b.local", "src/a.local"])
    assert sorted(os.listdir(there / "node_modules")) == [".vite", "dep", "other"]
    assert (there / "docs").is_file() and (there / ".env").read_text() == f"DB={project.root}/dev.db\n"
    notes = "\n".join(answer["notes"])
    assert "a path in .env points into the original" in notes and "src/a.local points into the original" in notes
    assert prepared(box, there)["copied"] == []


def test_notes_name_the_lock_file_the_build_output_and_the_variables(project, box):
    project.run("you", "echo 1 >package-lock.json; touch Cargo.toml; git add .; git commit -qm lock")
    there = add_worktree(box, project.root)
    project.run("you", "echo 2 >package-lock.json; git commit -qam upgrade")
    for path in ("node_modules/dep/index.js", "src/build/out.js", "src/__pycache__/shop.pyc"):
        box.write(path)
    env = {"DATABASE": f"{project.root}/db", "OLDPWD": str(project.root), "CARGO_TARGET_DIR": str(box.home / "target")}

    answer = prepared(box, there, env=env)

    lock, left_out, cargo, variables = answer["notes"]
    assert lock.startswith("package-lock.json differs") and lock.endswith("npm ci")
    assert answer["left_out"] == ["src/build"] and "src/build" in left_out and ".worktreeinclude" in left_out
    assert cargo.endswith(f"export CARGO_TARGET_DIR={there}/target")
    assert variables.startswith("in this shell, DATABASE points into")


def test_submodules_are_filled_without_their_remotes_at_the_commits_of_the_branch(project, box):
    library, inner = box.init("../library").resolve(), box.init("../inner").resolve()
    add_submodule(box, library, inner, "inner")
    add_submodule(box, project.root, library, "third/my library")
    there = add_worktree(box, project.root)
    box.done("sh", "-c", "cd third/my*; echo later >src/a.py; git commit -qam later; echo .env >.gitignore; touch .env")
    box.done("rm", "-rf", library, inner)
    assert missing.in_worktree(str(there), box.env) == ["third/my library"]

    answer = prepared(box, there)

    clone = there / "third/my library"
    assert answer["submodules"] == ["third/my library", "third/my library/inner"]
    assert (clone / "src/a.py").read_text() == (clone / "inner/src/a.py").read_text() == "a = 1\n"
    assert box.done("git", "remote", "get-url", "origin", cwd=clone) == f"{library}\n"
    assert box.done("git", "rev-parse", "origin/main", cwd=clone) == box.done("git", "rev-parse", "HEAD", cwd=clone)
    assert (clone / ".git").is_file() and (clone / ".env").exists() and "do not commit" in answer["notes"][-1]
    assert missing.in_worktree(str(there), box.env) == []


def test_a_submodule_that_cannot_be_filled_stays_empty_and_is_named(project, box):
    library = box.init("../library").resolve()
    add_submodule(box, project.root, library, "library")
    box.write(".env")
    there = add_worktree(box, project.root)
    box.done("git", "update-index", "--cacheinfo", f"160000,{'1' * 40},library", cwd=there)
    ended = box.synapse("prepare", cwd=there)
    assert (
        ended.code == 1 and "the submodule library is not checked out" in ended.out and "submodule update" in ended.out
    )
    assert os.listdir(there / "library") == [] and (there / ".env").exists()


def test_the_configured_prepare_command_runs_last_and_with_the_worktrees_virtualenv(project, box):
    virtualenv(box, project.root / ".venv")
    there = add_worktree(box, project.root)
    activated = {"VIRTUAL_ENV": f"{project.root}/.venv", "PATH": f"{box.env['PATH']}:{project.root}/.venv/bin"}
    project.git("config", "synapse.prepare.run", "exit 7")
    ended = box.run(PROGRAMS / "synapse-git", "prepare", "--json", there)
    assert (ended.code, ended.json()["status"]) == (1, 7) and "failed with exit status 7" in ended.err
    assert "synapse.prepare.run" in missing.advice(str(there), box.env)

    project.git("config", "synapse.prepare.run", "pwd; command -v shop; echo $VIRTUAL_ENV")
    ended = box.run(PROGRAMS / "synapse-git", "prepare", "--json", there, env=activated)

    assert ended.json()["status"] == 0 and ended.err.endswith(f"{there}\n{there}/.venv/bin/shop\n{there}/.venv\n")
    assert missing.advice(str(there), box.env) == ""


def test_a_prepare_command_from_a_tracked_file_is_not_run(project, box):
    project.run("you", "git config -f team synapse.prepare.run 'touch ran'; git add team; git commit -qm team")
    project.git("config", "include.path", "../team")
    there = add_worktree(box, project.root)
    ended = box.synapse("prepare", cwd=there)
    assert ended.code == 4 and "tracked file" in ended.err and not (there / "ran").exists()


def test_a_target_that_is_not_a_linked_worktree_is_a_usage_error(project, box):
    for words, text in (([], "is the main checkout"), (["src"], "is the main checkout"), (["x"], "neither a worktree")):
        ended = box.synapse("prepare", *words)
        assert ended.code == 2 and text in ended.err


def test_in_a_bare_repository_the_default_branchs_worktree_is_the_original(project, box):
    bare = project.root.with_name("bare.git")
    project.git("clone", "-q", "--bare", ".", bare)
    there = add_worktree(box, bare)
    assert "no main checkout" in box.synapse("prepare", cwd=there).err
    box.done("git", "worktree", "add", "-q", "../main", "main", cwd=bare)
    box.write("../main/.env")
    assert prepared(box, there)["copied"] == [".env"]


@needs_modes
def test_the_error_for_a_read_only_worktree_names_the_sandbox_setting(project, box):
    there = add_worktree(box, project.root)
    there.chmod(0o555)
    ended = box.run(*CONFINED, PROGRAMS / "synapse-git", "prepare", there)
    there.chmod(0o755)
    assert ended.code == 4 and f"add {there} to the setting sandbox.filesystem.allowWrite" in ended.err


@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGINT])
def test_an_interrupted_run_leaves_no_partial_copy_and_the_next_run_finishes(project, box, number):
    for path in INSTALLED:
        box.write(path, "whole\n")
    there = add_worktree(box, project.root)
    script = DIE_AT_A_STEP.replace("os.getpid(), 9", f"os.getpid(), {int(number)}")
    function = "synapse_git.isolation.environment.carrier.Carrier.carry"
    for step in count(1) if LONG else [7]:
        words = [sys.executable, "-c", script, "synapse_git", function, str(step), "prepare"]
        ended = subprocess.run(words, cwd=there, env=box.env, capture_output=True, text=True)
        if not ended.returncode:
            assert step > 7
            break
        assert "Traceback" not in ended.stderr
        assert (there / INSTALLED[0]).exists() == (there / INSTALLED[1]).exists()
        if not LONG:
            assert box.done("git", "status", "--short", cwd=there) == ""
            assert (there / ".synapse-git-staging").exists() == (number == signal.SIGKILL)

        prepared(box, there)

        assert [(there / path).read_text() for path in INSTALLED] == ["whole\n"] * 3
        ignored = box.done("git", "status", "--short", "--ignored", cwd=there)
        assert ignored == "!! .env\n!! node_modules/\n"
        box.done("git", "clean", "-qfdx", cwd=there)


def test_an_agent_is_notified_once_of_missing_files_and_of_the_port_command(box, repo):
    box.write(".gitignore", ".env\nnode_modules\nnotes.txt\n")
    box.write("web/package.json", '{"scripts": {"dev": "vite"}}')
    box.done("sh", "-c", "git add . && git commit -qm web")
    for path in (*INSTALLED, "notes.txt"):
        box.write(path)
    box.done("synapse-git", "agents", "install", "claude", "--user")
    there = add_worktree(box, repo, "../my cart")
    assert SimulatedAgent.started(box, repo).heard() == ""

    agent = SimulatedAgent.started(box, there)

    lacks, port = agent.heard().splitlines()
    assert "lacks node_modules, .env." in lacks and port.endswith("synapse-git port")
    assert not (there / ".env").exists() and agent.heard_by_next_call() == ""
    assert agent.run(lacks.rpartition(":  ")[2]).told == ""
    assert (there / ".env").exists() and "staging" not in box.done("synapse-git", "log", cwd=there)
    (there / "notes.txt").unlink()
    assert "prepare" not in SimulatedAgent.started(box, there).heard()
