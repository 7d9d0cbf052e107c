"""`alone` runs a command in a private copy with the chosen writers' changes, and leaves the original unchanged."""

import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from synapse_git.isolation.alone import places
from tests.changes.recorded import numbered
from tests.support.box import PROGRAMS
from tests.support.waiting import until

FILES = "find . -name .git -prune -o ! -type d -print | sort"


def test_the_copy_has_head_and_the_changes_of_the_named_writers(project):
    project.edit("ana", "long.txt", "line 2\n", "by ana\n")
    project.edit("ben", "long.txt", "line 9\n", "by ben\n")
    project.run("ana", r"rm src/shop.py; printf '\0' >'new é'; chmod +x 'new é'; ln -s long.txt link")
    project.write("you", "mine", "1\n")

    assert project.seen("cat link; test -x 'new é'", "--of", "ana") == numbered().replace("line 2\n", "by ana\n")
    assert project.seen(FILES, "--of", "ana").split("\n") == ["./.gitignore", "./link", "./long.txt", "./new é", ""]
    assert project.seen("cat long.txt", "--of", "ana", "--of", "ben") == project.read("long.txt")
    assert project.seen("git status --short") == "?? mine\n"
    assert project.seen("git status --short; git log --format=%s", "--clean") == "base\n"
    assert project.seen("ls; exit 0", "--clean", cwd=project.root / "src") == "shop.py\n"


def test_a_shared_file_keeps_its_line_ends_but_not_another_writers_mode_change(project):
    project.run("you", "echo '*.txt eol=crlf' >.gitattributes; git add .; git commit -qm crlf; rm long.txt")
    project.run("you", "git checkout long.txt")
    project.edit("ana", "long.txt", "line 2\r\n", "by ana\r\n")
    project.run("ben", "chmod +x long.txt")
    copy = project.alone("true", "--of", "ana")["copy"]
    assert Path(copy, "long.txt").read_bytes() == (project.root / "long.txt").read_bytes()
    assert not os.access(f"{copy}/long.txt", os.X_OK)


def test_the_next_run_repairs_the_copy_follows_head_and_keeps_caches(project):
    project.write("you", "new", "1\n")
    project.write("you", "other", "1\n")
    before = project.picture(), project.git("for-each-ref"), project.status()
    first = project.alone(
        "mkdir build; echo cache >build/out; echo x >>long.txt; echo x >>new; echo stray >>.gitignore; touch stray; "
        f"git add long.txt; git commit -qm x; git branch other; rm -r src; ln -s {project.root}/src src; exit 3"
    )
    assert (first["status"], first["changed"]) == (3, [".gitignore", "long.txt", "new", "src/shop.py"])
    untouched = os.stat(f"{first['copy']}/other")

    assert project.seen("git status --short; git branch; cat new build/out") == "?? new\n?? other\n* main\n1\ncache\n"
    assert os.stat(f"{first['copy']}/other").st_ctime_ns == untouched.st_ctime_ns
    assert (project.picture(), project.git("for-each-ref"), project.status()) == before

    project.run("you", "rm new; git rm -q long.txt; git add other; git commit -qm next")
    assert project.seen(FILES).split() == ["./.gitignore", "./build/out", "./other", "./src/shop.py"]
    removed = project.box.synapse("alone", "sh", "-c", 'rm -rf "$PWD"')
    assert removed.code == 0 and "cannot be checked for changes" in removed.err
    assert project.seen("cat other") == "1\n"


def test_changes_to_the_copy_between_runs_are_undone(project):
    project.write("you", "new", "1\n")
    copy = Path(project.alone("true")["copy"])
    (copy / "long.txt").write_text("by a process that the command left\n")
    (copy / "src/shop.py").unlink()
    (copy / "stray").touch()
    assert project.seen("git status --short") == "?? new\n"


def test_a_file_that_a_changed_ignore_rule_no_longer_hides_is_removed(project):
    project.run("you", "echo '*.out' >>.gitignore")
    project.alone("touch a.out")
    project.run("you", "git checkout -q .gitignore; echo '*.bak' >>.gitignore")
    assert project.seen("git status --short") == " M .gitignore\n"


def test_python_does_not_run_the_bytecode_of_an_earlier_version(project):
    line = f'touch -t 202001010000 src/shop.py; cd src; {sys.executable} -c "import shop"'
    for word in ("one", "two"):
        project.write("you", "src/shop.py", f'print("{word}")\n')
        assert project.seen(line) == f"{word}\n"


def test_notes_say_where_the_copy_is_not_limited_to_the_writers_work(project):
    project.run("ana", r"printf '\0a' >image; echo 'def f():' >>long.txt")
    project.run("ben", f"printf '\\0b' >image; echo '    pass' >>long.txt; ln -s {project.root}/src back")
    notes = "\n".join(project.alone(f"ls {project.root}/src", "--of", "ben")["notes"])
    for expected in ("build on those of ana", "point into the original checkout: back", "names the original checkout"):
        assert expected in notes
    for command, is_repeated in (("false", True), ("true", False)):
        last = project.box.synapse("alone", "--of", "ben", "--", command).err.splitlines()[-1]
        assert ("may have failed" in last and "those of ana" in last) == is_repeated
    assert "runs on HEAD" in project.alone("true")["notes"][0]
    assert "HEAD has moved" in project.box.synapse("alone", "--of", "ana", "git", "commit", "-qam", "x").err


def test_a_submodule_has_only_the_writers_changes_too(project, box):
    box.done("sh", "-c", "git init -q ../lib; cd ../lib; echo 1 >a; git add a; git commit -qm lib")
    project.run("you", "git -c protocol.file.allow=always submodule add -q ../lib lib; git commit -qm lib")
    box.write("lib/a", "by hand\n")
    assert project.seen("cat lib/a; git status --short", "--clean") == "1\n"
    assert project.seen("cat lib/a") == "by hand\n"


def test_wrong_usage_and_unrunnable_programs_have_their_own_exit_codes(project, box):
    assert box.synapse("alone", "--clean", "--of", "you", "--", "true").code == 2
    assert box.synapse("alone", "--of", "nobody", "--", "true").code == 2
    ended = box.synapse("alone", "--", "make test")
    assert ended.code == 127 and "sh -c" in ended.err
    assert box.synapse("alone", "./long.txt").code == 126


def test_input_and_signals_reach_the_command_and_a_copy_in_use_stays(project, box):
    line = "trap 'exit 5' TERM; read word; echo $word $PWD; while :; do sleep 0.05; done"
    words = [PROGRAMS / "synapse-git", "alone", "--", "sh", "-c", line]
    pipe = subprocess.PIPE
    with subprocess.Popen(words, cwd=project.root, env=box.env, stdin=pipe, stdout=pipe, text=True) as running:
        try:
            print("hello", file=running.stdin, flush=True)
            word, in_use = running.stdout.readline().split()
            second = project.alone("true")["copy"]
            assert word == "hello" and second != in_use
            assert os.path.dirname(in_use) in project.synapse("uninstall")
            assert os.path.exists(in_use) and not os.path.exists(second)
        finally:
            running.send_signal(signal.SIGTERM)
        until(lambda: running.poll() is not None)
    assert running.returncode == 5


def test_copies_are_private_and_old_ones_are_removed(project):
    old, recent = (Path(project.alone("true", *options)["copy"]).parent for options in (["--clean"], []))
    assert old.stat().st_mode & 0o077 == old.parent.stat().st_mode & 0o077 == 0
    os.utime(old, (0, old.stat().st_mtime - places.MAX_UNUSED_S - 1))
    project.alone("true")
    assert recent.exists() and not old.exists()


def test_commit_says_whether_a_command_has_run_on_its_version(project):
    project.edit("ben", "long.txt", "line 9\n", "by ben\n")
    project.edit("ana", "long.txt", "line 2\n", "by ana\n")
    project.alone("true", "--of", "ana")
    assert "alone" not in project.synapse("commit", "-m", "one", "--of", "ana")
    project.edit("ana", "long.txt", "line 4\n", "more by ana\n")
    report = project.synapse("commit", "-m", "two", "--of", "ana")
    assert "may be untested" in report and "`alone` ran" not in report
    project.edit("ana", "long.txt", "line 6\n", "broken by ana\n")
    assert project.box.synapse("alone", "--of", "ana", "--", "false").code == 1
    assert "failed on these very files" in project.synapse("commit", "-m", "three", "--of", "ana")


@pytest.mark.parametrize("path", ["long.txt", "other.txt"])
def test_a_commit_of_whole_files_names_what_others_have_committed_since_the_run(project, path):
    project.edit("ana", "long.txt", "line 2\n", "by ana\n")
    project.run("ben", f"echo by ben >>{path}")
    project.alone("true", "--of", "ana")
    project.synapse("commit", "-m", "ben", "--of", "ben")
    assert f"other commits have changed {path} since `alone`" in project.synapse("commit", "-m", "ana", "--of", "ana")
    project.write("ana", "later.txt", "another task\n")
    assert "untested" not in project.synapse("commit", "-m", "later", "--of", "ana")


def test_tested_work_may_go_in_as_two_commits(project):
    project.run("ana", "echo 1 >one.txt; echo 2 >two.txt")
    project.alone("true", "--of", "ana")
    for path in ("one.txt", "two.txt"):
        assert "untested" not in project.synapse("commit", "-m", path, "--of", "ana", "--", path)


def test_an_agent_gets_the_work_that_it_builds_on_and_commits_after_it(project):
    project.run("ana", "echo 'def price(): pass' >prices.py")
    project.run("ben", "echo 'from prices import price' >use.py")
    project.run("cy", "echo 'from prices import price' >later.py")
    assert project.seen("ls *.py", "--agent", "ben", "--of", "ben").split() == ["use.py"]
    answer = project.alone("ls *.py", "--agent", "ben")
    assert answer["out"].split() == ["prices.py", "use.py"]
    (note,) = answer["notes"]
    assert "also has the uncommitted work of ana" in note
    project.synapse("commit", "-m", "first", "--of", "ana")
    project.synapse("commit", "--if-tested", "-m", "second", "--agent", "ben")


def test_agents_that_depend_on_each_other_get_each_others_work(project):
    project.write("ana", "one.py", "from two import second\ndef first(): pass\n")
    project.write("ben", "two.py", "from one import first\ndef second(): pass\n")
    for agent in ("ana", "ben"):
        assert project.seen("ls *.py", "--agent", agent).split() == ["one.py", "two.py"]


def test_one_missing_function_gives_one_note(project):
    project.run("ana", "echo 'def price(): pass' >prices.py")
    project.run("ben", "for n in 1 2 3 4 5; do echo 'from prices import price' >use$n.py; done")
    (note,) = project.alone("true", "--of", "ben")["notes"]
    assert "use1.py" in note and "use2.py" in note and "--of ben --of ana" in note
    assert project.box.synapse("diff", "ben").err.count("note:") == 1
