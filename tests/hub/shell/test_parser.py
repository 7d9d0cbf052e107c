"""The parser predicts exactly which files a command line writes and removes. Real bash is the oracle."""

import os
import shlex
import shutil
import subprocess
import tempfile
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from synapse_hub.shell.parser import read
from tests.faults import scale

BASH = shutil.which("bash") or ""
FILES = ("a", "b", "with space", "it's", "-dash", "d/x", "d/y.py", "d/e/z.py", "src/m.py")


def check(command: str, *, strict: bool = True) -> None:
    """Run ``command`` in a scratch directory, and compare the changed files with the parser's prediction.

    A command that fails or prints an error proves nothing. With ``strict`` it fails the test. Otherwise it is not
    compared.
    """
    with tempfile.TemporaryDirectory(prefix="shell-") as made:
        top = Path(os.path.realpath(made))
        for name in FILES:
            (top / name).parent.mkdir(parents=True, exist_ok=True)
            (top / name).write_text("text\n")
            os.utime(top / name, (1, 1))
        predicted = {change.path for one in read(command, str(top)) for change in one.changes}
        named = {os.path.relpath(path, top) for path in predicted if path.startswith(f"{top}/")}
        before = _file_stats(top)
        env = {"PATH": os.environ["PATH"], "HOME": "/nonexistent", "LC_ALL": "C.UTF-8"}
        ended = subprocess.run([BASH, "-c", command], cwd=top, env=env, stdin=subprocess.DEVNULL, capture_output=True)
        if ended.returncode or ended.stderr:
            assert not strict, ended.stderr.decode()
            return
        after = _file_stats(top)
    changed = {path for path in before.keys() | after.keys() if before.get(path) != after.get(path)}
    missed = {path for path in changed if not any(path == one or path.startswith(f"{one}/") for one in named)}
    assert not missed, f"{command!r} writes {missed}, and {named} was read"
    existing = before.keys() | after.keys()
    unchanged = {path for path in named if path in existing and path not in changed}
    assert not unchanged, f"{command!r} was read to write {unchanged}, which it does not"


def _file_stats(top: Path) -> dict[str, tuple[int, ...]]:
    found: dict[str, tuple[int, ...]] = {}
    for folder, _, names in os.walk(top):
        for name in names:
            seen = os.lstat(f"{folder}/{name}")
            found[os.path.relpath(f"{folder}/{name}", top)] = (seen.st_ino, seen.st_size, seen.st_mtime_ns)
    return found


COMMANDS = [
    # redirections
    *("echo x > a", "echo x >> a", "echo x >| a", "echo x &> new", "echo x &>> new", "echo x >& new", ">new"),
    *("echo x >new 2>err", "echo x 2>&1 >new", "echo x 1>new 2>&1", "echo x 2>&- >new", "> 'with space' echo hi"),
    *('echo x > "it\'s"', "echo x > it\\'s", "echo x > ne''w"),
    *('echo "a > b" > new', "echo 'a > b; rm b'", "echo a \\> b"),
    *("X=new; echo x > $X", 'X=new; echo "${X} > a" > b', "echo x > new # > b", "echo x#y > new", "cat < a > new"),
    *("cat <<< 'a > b' > new", "exec 3>new; echo x >&3", "echo x | tee new > b", "echo x | tee -a a b >/dev/null"),
    # here-documents
    "cat > new <<EOF\nrm a\n> b\nEOF\necho x > a",
    *("cat <<'EOF' > new\n$(rm a)\nEOF\n", "cat <<EOF > new\n$(rm a)\nEOF"),
    *("cat <<-EOF > new\n\tx > b\n\tEOF\nrm a", "cat <<'EOF' > new && rm a\nrm b\nEOF", "cat <<EOF | tee new\nx\nEOF"),
    *("bash <<'EOF'\necho x > a\nEOF", "python3 - <<'EOF' > new\nprint('x > b')\nEOF"),
    # groups
    *("(echo x) > a", "( echo x > a; echo y > b )"),
    *("{ echo x; echo y; } > a", "{ echo x > a; } 2> err", "! (rm a) || true"),
    *("(cd d && echo x > x); echo x > a", "(cd d; echo x > x) > new"),
    *("{ cd d; echo x > x; } > new", "{ cd d; }; rm x"),
    *("(cd d; (cd e; rm z.py); rm x); rm a", "f() { rm a; }; rm b", "function f { rm a\n}\nrm b", "((a > b)) || true"),
    *("[[ a > b ]] || true", "diff <(echo x) <(echo x) > new"),
    *("if true; then rm a; fi", "while true; do rm a; break; done"),
    *("if true; then cd d; fi; rm x", "if :; then rm a; else rm b; fi", "if false; then cd d; rm x; fi; rm a"),
    *("if false; then rm a; else cd d; fi; rm x", "false() { :; }; if false; then rm a; fi"),
    *("case false in false) rm a;; esac", "if true 2>/dev/null <missing; then :; else rm a; fi"),
    # directories
    *("cd d && rm x", "cd d; rm x"),
    *("cd d/e/.. && rm x", "mkdir -p new && cd new && echo > f", "pushd d >/dev/null; rm x"),
    *("cd d && cd - && rm a", "pushd d; pushd e; popd; rm x", "rm {a,d/x}", "cp a{,.bak}"),
    *("cd d | true; rm a", "cd d && echo x > x && cd e && rm z.py", "cd -- d && rm x"),
    # words before the command, and other shells
    *("FOO=1 BAR='x y' rm a", "env FOO=1 rm a", "env -i rm a"),
    *("env -u FOO X=1 rm a", "nice -n 5 rm a", "timeout 5 rm a"),
    *("timeout -k 1 5 rm a", "command rm a", "\\rm a; 'rm' b"),
    *("{ time rm a; } 2>err", "exec rm a", "eval 'rm a'", 'eval "rm a" b'),
    *("bash -c 'rm a'", "bash -c 'cd d && rm x' && rm a", "sh -ec \"rm 'with space'\"", "bash -c \"bash -c 'rm a'\""),
    # removing, moving, copying
    *("rm a 'with space' \"it's\"", "rm -- -dash", "rm ./-dash"),
    *("rm -r d", "rm d/*.py", 'rm "a"\'\' b', "rm a \\\n b"),
    *("for f in a b; do rm $f; done", 'for f in d/*.py; do sed -i s/t/T/ "$f"; done'),
    "rm --help >/dev/null",
    *("mv a new", "mv a b d", "mv d new", "mv d src", "mv -t d a", "cp -t d a b", "cp --target-directory=d -- -dash"),
    *("cp a b", "cp a b d/", "cp --target-directory d a"),
    # in place
    *("sed -i s/t/T/ a", "sed -es/i/j/ a", "sed -n -i p a", "sed -Ei 's/(t)/\\1/' a"),
    "sed --in-place --expression=p a",
    *("sed -i.bak s/t/T/ a", "perl -pi -e s/t/T/ a b", "perl -0777 -i.bak -pe s/t/T/ a", "sort -o a a"),
    *("truncate -s 0 a", "truncate --size=1 a b", "dd if=a of=b status=none", "unlink a", "touch new"),
    # shells with options, and scripts on standard input
    *("bash -euo pipefail -c 'rm a'", "bash --noprofile --norc -e -o pipefail -c 'rm a'", "bash -c -- 'rm a'"),
    *("bash -n -c 'rm a'", "sh -c 'rm \"$1\"' _ a", "sh -c 'rm \"$@\"' _ a 'with space'", "F=a bash -c 'rm $F'"),
    *("bash <<< 'rm a'", "echo 'rm a' | sh", "printf 'rm %s\\n' a b | bash", "{ echo cd d; echo rm x; } | sh"),
    *("cat <<'EOF' | bash && rm b\nrm a\nEOF", "F=a; bash -s <<EOF\nrm $F\nEOF", "bash -c \"$(echo rm a)\""),
    *("bash <<'EOF' &&\nrm a\nEOF\nrm b", "cat > new <<EOF &&\nrm a\nEOF\nbash <<-'END' &&\nrm b\nEND\ntrue"),
    *("cat > new <<'EOF' &&\nit's (\nEOF\nrm b", "cat > new <<'EOF'\ncat <<END &&\nrm a\nEOF\nrm b"),
    "cat > new <<EOF\nDo not run `rm a`, nor \\`rm b\\`.\nEOF",
    # wrappers
    *("env -C d rm x", "env --chdir=d rm x", "env -S 'X=1 rm a' b", "stdbuf -oL rm a", "command -v rm a >/dev/null"),
    *("timeout --signal KILL 5 nice -5 env rm a", "flock . rm a", "flock -w 5 . -c 'rm a'", "/usr/bin/env rm a"),
    *("echo a b | xargs rm", "echo d/x | xargs -I{} mv {} {}.old", "printf '%s\\0' 'with space' | xargs -0 rm"),
    "trap 'rm a' EXIT; rm b",
    # find
    *("find d -name '*.py' -delete", "find . -name e -prune -o -name '*.py' -exec rm {} +", "rm $(find src -type f)"),
    *("find d -type f -exec sh -c 'echo > \"$1\"' _ {} \\;", "find d -name x -o -name y.py | xargs rm"),
    "find . -name '*.py' -print0 | xargs -0 sed -i s/t/T/",
    # functions, variables and words
    *("f() { rm \"$1\"; }; f a", "f() { cd d; }; f; rm x", "f() { shift; rm \"$@\"; }; f a b"),
    *("export W=d; rm \"$W\"/x $W/y.py", "F=(a 'with space'); rm \"${F[@]}\"", "F='a b'; rm $F", "rm `echo a`"),
    *("F=d/y.py; mv $F ${F%.py}.txt", "D=$(cd d && pwd); rm $D/x", "rm \"$(dirname d/e/z.py)\"/*"),
    *("D=d; N=y; rm $D/$N.py", "D=d; N=y; F=$D/$N.py; rm $F", "D=d; N=y; echo > $D/$N.py", "D=d; E=e; rm $D/$E/z.py a"),
    *("rm d/{x,e/z.py}", "touch f{1..3}", "rm {a,'with space'}", "rm -f '{a,b}' '*'", "rm 'with '*", "rm [^bd]"),
    *("shopt -s globstar; rm **/*.py", "rm >new a", "rm 2>/dev/null a b", "rm -f d/* 2>/dev/null || true"),
    *("D=d; N=y; F=$D/$N.py rm a", "D=d; N=y; export F=$D/$N.py; rm $F"),
    # directories that are missing, or that the line makes
    *("cd missing 2>/dev/null; rm a", "cd missing 2>/dev/null || cd d; rm x", "cd missing 2>/dev/null && rm a; rm b"),
    *("mkdir n && cp a n && cd n && rm ../b", "cd d & rm a; wait", "T=$(mktemp -d -p .) && cd $T && rm ../a"),
    # directories and links
    *("cp -r d/e/. src", "cp -r src/. d/", "cp -rT d/e src", "cp -r d src", "cp -n a b", "cp --parents d/x src"),
    *("install -m 644 a b", "install -D a n/a", "ln -f a b", "ln -sf a b", "ln -s ../a d"),
]  # fmt: skip


@pytest.mark.skipif(not BASH, reason="the shell that is read like")
@pytest.mark.parametrize("command", COMMANDS)
def test_typical_commands_change_exactly_the_predicted_files(command: str) -> None:
    check(command)


def _quoted(name: str) -> st.SearchStrategy[str]:
    plain = name.replace(" ", "\\ ").replace("'", "\\'")
    return st.sampled_from([plain, shlex.quote(name), f'"{name}"', f"./{plain}"])


names = st.sampled_from([name for name in FILES if name != "-dash"]).flatmap(_quoted)
new_names = st.sampled_from(["new", "d/new", "src/new one"]).flatmap(_quoted)
folders = st.sampled_from(["d", "d/e", "src", "./d/../src"])
simple = st.one_of(
    st.builds("echo x > {}".format, names | new_names),
    st.builds("echo x >>{}".format, names | new_names),
    st.builds("echo x | tee {} {} >/dev/null".format, names, new_names),
    st.builds("rm -f {} {}".format, names, new_names),
    st.builds("rm -rf {}".format, folders),
    st.builds("mv {} {}".format, names, new_names | folders),
    st.builds("cp {} {}".format, names, new_names | folders),
    st.builds("sed -i s/t/T/ {}".format, names),
    st.builds("cat {}".format, names),
    st.builds("echo {} '> a; rm b'".format, names),
    st.builds('F={}; rm -f "$F"'.format, names),
    st.builds('for f in {} {}; do echo x >"$f"; done'.format, names, new_names),
)


def _combined(inner: st.SearchStrategy[str]) -> st.SearchStrategy[str]:
    return st.one_of(
        st.builds("{} && {}".format, inner, inner),
        st.builds("{}; {}".format, inner, inner),
        st.builds("( {}; {})".format, inner, inner),
        st.builds("{{ {}; }} > {}".format, inner, new_names),
        st.builds("cd {} && {}".format, folders, inner),
        st.builds("( cd {}; {})".format, folders, inner),
        st.builds("if true; then {}; fi".format, inner),
        st.builds(lambda command: f"bash -c {shlex.quote(command)}", inner),
        st.builds("cat > {} <<'EOF'\n{}\nEOF\n{}".format, new_names, inner, inner),
    )


@pytest.mark.skipif(not BASH, reason="the shell that is read like")
@settings(max_examples=scale.times(75, 5000), deadline=None)
@given(st.recursive(simple, _combined, max_leaves=6))
def test_generated_commands_change_exactly_the_predicted_files(command: str) -> None:
    """The commands combine quoting, changes of directory, groups and nested scripts."""
    check(command, strict=False)


@pytest.mark.parametrize(("typed", "word"), [(r"é\t€\x41", "é\t€A"), (r"C:\users", None), (r"\;", None), (r"\0", None)])
def test_an_odd_escape_does_not_hide_the_rest_of_the_line(typed: str, word: str | None) -> None:
    assert [one.words for one in read(f"echo $'{typed}'; rm a", "/r")] == [["echo", word], ["rm", "a"]]
