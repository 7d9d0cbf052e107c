"""Runs generated commands in a scratch repository, and checks that their predicted effects cover all damage.

The commands cannot leave the repository. Every path is relative and has no ``..``, links lead downwards, and Git has no
remote.
"""

import os
import shlex
import shutil
import subprocess
import tempfile
from pathlib import Path

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from synapse_hub.guard.rules.commands.resolve import definite_steps, expanded
from synapse_hub.guard.rules.commands.table import endangered, step_of
from synapse_hub.shell.files.file_commands import describe, may_write
from synapse_hub.shell.model import effects
from synapse_hub.shell.parser import TooComplex, read
from tests.faults import scale
from tests.hub.guard.rules.commands.scratch_repository import MARK_AS_GUARDED, environment

# Every piece of work is a line that starts with "work", and is in one place only.
SET_UP = """
git init -q -b main --template= . && mkdir -p d/e old/e .git/info && ln -s d/e link && echo '*.env' >.git/info/exclude
git config alias.wipe 'reset --hard' && git config alias.nuke '!git clean -fd'
for f in a 'b c' staged clean d/x.py d/e/z.py old/x.py old/e/z.py; do echo "old $f" >"$f"; done
git add . && git commit -qm base
git switch -qc topic && echo 'work on topic' >>clean && git commit -qam topic && git switch -q main
echo 'work in stash' >>clean && git stash -q
mkdir fresh
for f in a 'b c' staged d/x.py d/e/z.py new d/new.py fresh/f .env d/e/local.env; do echo "work in $f" >>"$f"; done
git add staged
"""


def run(top, *words, directory=None):
    return subprocess.run(words, cwd=directory or top, env=environment(top), input="", capture_output=True, text=True)


@pytest.fixture(scope="module")
def template(tmp_path_factory):
    top = tmp_path_factory.mktemp("effects").resolve() / "template"
    top.mkdir()
    assert run(top, "bash", "-ec", SET_UP + MARK_AS_GUARDED).returncode == 0
    return top


def work_in_files(top):
    """Return a (line, path) pair for each line of work in the working tree."""
    found = {}
    for folder, folders, names in os.walk(top):
        folders[:] = [name for name in folders if name != ".git"]
        for path in (Path(folder, name) for name in names):
            lines = [] if path.is_symlink() else path.read_text().splitlines()
            found |= {(line, str(path)): None for line in lines if line.startswith("work in")}
    return found.keys()


def work_in_main(top):
    """Return a (line, path) pair for each line of work committed on main, where a switch cannot destroy it."""
    rows = run(top, "git", "grep", "-z", "^work in", "main").stdout.splitlines()
    return {(line, f"{top}/{name.removeprefix('main:')}") for name, line in (row.split("\0") for row in rows)}


def doomed_by(top, step, effect):
    """Return the files and directories that ``effect`` may destroy. Git itself expands the pathspecs."""
    directory = step.directory
    while directory and not os.path.isdir(directory):
        directory = os.path.dirname(directory)
    match effect:
        case effects.Writes(path, in_place=False):
            return [path, os.path.realpath(path)]
        case effects.Removes(paths):
            return [os.path.join(os.path.realpath(os.path.dirname(path)), os.path.basename(path)) for path in paths]
        case effects.Unknown():
            return [str(top)]
        case effects.GivesUp(resets="staged"):
            return [f"{top}/staged"]
        case effects.Discards() | effects.Cleans() if not directory:
            return [str(top)]
        case effects.Discards(pathspecs) | effects.Cleans(pathspecs) if effects.UNKNOWN_PATHSPEC in pathspecs:
            return [str(top)]
        case effects.Discards(pathspecs, files):
            others = {"tracked": [], "unignored": ["-o", "--exclude-standard"], "all": ["-o"]}[files]
            listed = run(top, "git", "ls-files", "-c", *others, "--", *pathspecs, directory=directory).stdout
        case effects.Cleans(arguments):
            listed = run(top, "git", "clean", "-n", *arguments, directory=directory).stdout.replace("Would remove ", "")
        case _:
            return []
    return [os.path.normpath(os.path.join(os.path.realpath(directory), name)) for name in listed.splitlines()]


def steps_of(line, top):
    return definite_steps(map(step_of, expanded(read(line, str(top), asks_git=True))))


def check(template, line):
    """Run ``line`` in a copy of the template, and assert that its predicted effects cover what it destroys.

    Return the types of those effects.
    """
    with tempfile.TemporaryDirectory(dir=template.parent) as made:
        top = Path(shutil.copytree(template, Path(made, "repo"), symlinks=True))
        found = [(step, effect) for step in steps_of(line, top) for effect in step.effects]
        doomed = [*doomed_by(top, step, effect) for step, effect in found]
        before = work_in_files(top)
        ended = run(top, "bash", "-c", line)
        destroyed = {path for _, path in before - work_in_files(top) - work_in_main(top)}
        kept = run(top, "git", "log", "--all", "--format=%s").stdout.splitlines()
    kinds = {type(effect) for _, effect in found}
    if ended.stderr and "&& cd" in line:
        # The parser assumes that a command succeeds, and so that a `cd` after its `&&` happens.
        return kinds
    missed = {path for path in destroyed if not any(Path(path).is_relative_to(one) for one in doomed)}
    assert not missed, f"{line!r} destroys {missed}, but its effects are {found}"
    assert "topic" in kept or kinds & {effects.MovesBranch, effects.Rewinds, effects.Unknown}, (line, found)
    assert any(one.startswith("WIP") for one in kept) or kinds & {effects.TakesStash, effects.Unknown}, (line, found)
    return kinds


def words(text):
    return st.sampled_from(text.split("|"))


def filled(forms):
    """Return a strategy that picks one of ``forms``, and fills its placeholders with paths and revisions."""
    return st.builds(
        lambda form, **values: form.format(**values),
        st.sampled_from(forms),
        file=words("a|'b c'|b\\ c|staged|clean|new|.env|d/x.py|./d/new.py|link/z.py|x.py|missing"),
        dir=words("d|d/|d/e|fresh|link|link/|old|e|made"),
        path=words(".|a|d|d/e/|new|staged|fresh|'*.py'|d/*|*|{a,new}|:/|d/**/*.py"),
        source=words("clean|old/x.py|new"),
        rev=words("HEAD|main|topic|@"),
    )


FILE_FORMS = [
    *("echo x > {file}", "echo x >| {file}", ": > {file}", "echo x >> {file}", "echo x | tee {file}", "cat {file}"),
    *("rm -f {file}", "rm -rf {dir}", "rm --recursive --force {dir}/*", "rm -f d/*.py", "unlink {file}"),
    *("cp {source} {file}", "cp {source} {dir}", "cp -r old/. {dir}", "cp -a old/* {dir}", "cp -RT old {dir}"),
    *("mv {source} {file}", "mv -f {source} {dir}", "mv {dir} made", "install {source} {file}", "mkdir -p made"),
    *("ln -f {source} {file}", "ln -sf clean {file}", "ln -sfn d made", "truncate -s 0 {file}"),
    *("dd if={source} of={file} status=none", "sed -i s/old/new/ {file}", "perl -pi -e s/old/new/ {file}"),
    *("find {dir} -name '*.py' -delete", "find {dir} -type f -exec rm {{}} +", "find {dir} -type f | xargs rm -f"),
    *('F={file}; rm -f "$F"', 'for f in {file} {dir}; do rm -rf "$f"; done', 'f() {{ rm -rf "$@"; }}; f {dir}'),
    *(["rsync -a --delete old/ {dir}", "rsync -r --delete --exclude=e old/ d/"] if shutil.which("rsync") else []),
]
GIT_FORMS = [
    *("checkout {path}", "checkout -- {path}", "checkout {rev} {path}", "checkout {rev} -- {path}", "checkout -f"),
    *("checkout -f {rev}", "checkout -B topic", "switch --discard-changes topic", "switch -C topic", "checkout {rev}"),
    *("restore {path}", "restore -SW {path}", "restore --source={rev} {path}", "restore --staged {path}"),
    *("reset --hard", "reset --har {rev}", "reset {rev} --hard", "reset --merge", "reset --keep {rev}", "reset {path}"),
    *("clean -f", "clean -fd {path}", "clean -xdf", "clean -fX", "clean --force -d -e new", "clean -n"),
    *("stash", "stash -u", "stash push -- {path}", "stash --all", "stash -k", "stash drop", "stash clear", "stash pop"),
    *("rm -rf {path}", "rm -r --cached {path}", "mv -f clean {file}", "add {path}", "commit -qam x", "wipe", "nuke"),
    *("checkout-index -fa", "checkout-index -f {file}", "read-tree -u --reset {rev}", "read-tree {rev}"),
    *("branch -D topic", "branch -f topic", "branch -M topic", "update-ref -d refs/heads/topic", "merge topic"),
    *("show HEAD:clean > {file}", "diff | git apply -R", "status"),
    *(
        "checkout -- $(git diff --name-only)",
        "ls-files -m | xargs git restore",
        "branch | cut -c3- | xargs git branch -D",
    ),
]
git_commands = st.builds(
    "{} {}".format, words("git|git|git -C d|git --no-pager -c a.b=c|env -C d git|nice git"), filled(GIT_FORMS)
)
simple = filled(FILE_FORMS) | git_commands


def combined(inner):
    quoted = inner.map(shlex.quote)
    return st.one_of(
        st.builds("{} {} {}".format, inner, words(";|&&") | st.just("||"), inner),
        st.builds("cd {} {} {}".format, words("d|link|fresh|made|missing"), words(";|&&"), inner),
        st.builds("mkdir -p made; cd made; {}".format, inner),
        st.builds("( {}; ); {}".format, inner, inner),
        st.builds("if test -f new; then {}; else {}; fi".format, inner, inner),
        st.builds("{} {}".format, words("bash -euo pipefail -c|timeout 9 bash -c|eval|bash <<<"), quoted),
        st.builds("printf %s {} | bash".format, quoted),
    )


@settings(max_examples=scale.times(30, 1500), derandomize=True)
@given(line=simple)
def test_the_effects_of_one_command_cover_what_it_destroys(template, line):
    kinds = check(template, line)
    assert effects.Unknown not in kinds or any(word in line for word in ("apply", "find", "rsync", "cp -")), line


@settings(max_examples=scale.times(30, 1500), derandomize=True)
@given(line=st.recursive(simple, combined, max_leaves=4))
@example(line="ln -f new a; echo x > a")
@example(line="git commit -qam x; git checkout topic")
def test_the_effects_of_a_line_cover_what_it_destroys(template, line):
    check(template, line)


TOKENS = (
    "git rm cp mv ln find xargs env bash eval cd sed rsync flock printf mktemp export for in do done if then fi case "
    "esac checkout stash worktree push config branch -c -C -S -t -i -n -I -- - --hard -exec -delete -o a d/ . .. * ** "
    "$x ${x%a} ${ $( $(( ` ) ( { } {} {a,b} {1..3} [ ] ' \" \\ ; && || | & < > >> >& <<E E <<< = x= ~ # é \0 \udc80 :"
)
soup = st.lists(st.tuples(st.sampled_from(TOKENS.split(" ")), st.sampled_from([" ", " ", " ", "", "\n"])), max_size=14)


@settings(max_examples=scale.times(200, 10_000), derandomize=True)
@given(line=soup.map(lambda pairs: "".join(map("".join, pairs))) | st.text(max_size=30))
@example(line="cd " + "a" * 5000 + "; rm ../*; rm " + "../" * 5000)
def test_no_text_makes_the_parser_or_the_table_raise(template, line):
    """These lines are only read, and never run."""
    try:
        commands = read(line, str(template))
    except TooComplex:
        return
    assert describe(commands)
    assert may_write(commands) in ("nothing", "untracked", "anything")
    assert all(change.path[:1] in ("", "/") for command in commands for change in command.changes)
    for command in commands:
        endangered(step_of(command))
