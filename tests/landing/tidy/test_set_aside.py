"""Removing a worktree deletes only what exists elsewhere or can certainly be rebuilt."""

import json
import sqlite3
from contextlib import closing
from pathlib import Path

from tests.isolation.dependencies import virtualenv
from tests.landing.tidy.tidying import tidy

DOUBTFUL = ["out/results.csv", "logs/run/best.ckpt", "build/notes.md", "model.obj", "run.log", ".venv/src/lib/x.py"]
REBUILDABLE = ["node_modules/x/i.js", "src/__pycache__/a.pyc", "target/CACHEDIR.TAG", ".venv/pyvenv.cfg", ".venv/bin/x"]


def merged_with(project, paths):
    """Create the merged worktree ``one`` with ignored files at ``paths``, and return its root."""
    project.sh("printf '%s\\n' out logs build '*.log' .venv node_modules target 'dev.db*' >.git/info/exclude")
    one = project.branch("one")
    project.sh("git merge -q one")
    for path in paths:
        project.box.write(path, path, cwd=one)
    return one


def test_doubtful_build_output_is_set_aside_for_two_weeks(project):
    one = merged_with(project, DOUBTFUL + REBUILDABLE)
    assert "would move" in project.sh("synapse-git tidy --dry-run")
    printed = project.sh("synapse-git tidy")
    (entry,) = project.box.synapse("recover", "--json", cwd=project.root).json()["set_aside"]
    place = Path(entry["place"])
    assert not one.exists() and str(place) in printed and place.parent.stat().st_mode & 0o077 == 0
    kept = {str(path.relative_to(place)): path.read_text() for path in place.rglob("*") if path.is_file()}
    assert kept == {path: path for path in DOUBTFUL}
    assert f"take {sum(map(len, DOUBTFUL))} B" in project.box.synapse("doctor", cwd=project.root).text

    record = place.parent / "entry.json"
    for days in (13, 15):
        record.write_text(json.dumps(json.loads(record.read_text()) | {"at": entry["at"] - days * 86_400}))
        tidy(project)
        assert place.exists() == (days < 14)


def test_nothing_of_a_prepared_virtualenv_is_set_aside(project):
    one = merged_with(project, [])
    virtualenv(project.box, project.root / ".venv")
    project.sh("synapse-git prepare one")
    assert len(project.sh("synapse-git tidy").splitlines()) == 1 and not one.exists()


def test_the_worktree_stays_if_its_output_cannot_be_moved(project):
    one = merged_with(project, DOUBTFUL)
    project.box.write(".git/synapse/set-aside", "no directory", cwd=project.root)
    assert "cannot be moved" in tidy(project)["one"]
    assert all((one / path).exists() for path in DOUBTFUL)


def test_a_database_with_rows_in_its_wal_keeps_the_worktree(project):
    one = merged_with(project, [])
    with closing(sqlite3.connect(project.root / "dev.db")) as original:
        original.executescript("pragma journal_mode=wal; create table t(x)")
    project.sh("synapse-git prepare one")
    with closing(sqlite3.connect(one / "dev.db")) as copy:
        copy.executescript("insert into t values(1)")
        assert tidy(project)["one"].endswith("nowhere else: dev.db")


def test_a_file_that_main_only_symlinks_to_keeps_the_worktree(project):
    one = merged_with(project, ["dev.db"])
    (project.root / "dev.db").symlink_to(one / "dev.db")
    assert tidy(project)["one"].endswith("nowhere else: dev.db")


def test_tidy_prints_how_to_remove_a_worktree_merged_only_locally(project, remote):
    one = merged_with(project, ["out/results.csv"])
    assert "moved out to" in project.sh(tidy(project)["one"].partition("now: ")[2])
    assert not one.exists()


def test_user_settings_keep_a_worktree_but_our_hooks_do_not(project):
    one = merged_with(project, [])
    project.box.done("synapse-git", "agents", "install", "claude", "cursor", "opencode", cwd=one)
    file = one / ".claude/settings.local.json"
    ours = file.read_text()
    for edited in (ours.replace("{", '{"model": "x",', 1), ours.replace("[", '[{"command": "lint"},', 1)):
        file.write_text(edited)
        assert "nowhere else: .claude/settings.local.json\n" in project.sh("synapse-git tidy") + "\n"
    file.write_text(ours)
    assert "removed one" in project.sh("synapse-git tidy")
