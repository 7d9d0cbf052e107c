"""What the parser tells the rules and the edit history about a command line, without running it."""

import itertools
import time

import pytest

from synapse_hub.shell.files.file_commands import describe, may_write
from synapse_hub.shell.parser import TooComplex, read


@pytest.fixture(scope="module")
def top(tmp_path_factory):
    top = tmp_path_factory.mktemp("shell").resolve()
    for name in ("a", "b", "src/a.py", "src/b.py", "src/deep/c.py", "src/.env", "old/a.py", "old/deep/d.py"):
        (top / name).parent.mkdir(exist_ok=True)
        (top / name).write_text("text\n")
    (top / "link").symlink_to("src/deep")
    return top


def changes(line, top):
    found = {*command.changes for command in read(line, str(top))}
    return ", ".join(sorted(f"{one.kind} {one.path.removeprefix(f'{top}/') or '?'}" for one in found))


def git_command(line, top):
    return [command for command in read(line, str(top)) if command.program == "git"][-1]


@pytest.mark.parametrize(
    "wrapper",
    [
        *("rtk", "rtk proxy", "uv run --with x --frozen", "poetry run", "npx -y", "sudo -u me --", "doas", "setsid"),
        *("mise exec node@20 --", "direnv exec .", "conda run -n x", "caffeinate -i", "ionice -c 3", "noglob", "watch"),
    ],
)
def test_git_is_found_behind_a_wrapper(wrapper, top):
    assert git_command(f"{wrapper} git stash -u", top).words == ["git", "stash", "-u"]


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("echo x >> a; echo x | tee -a b", "edits a, edits b"),
        ("echo x >| a; echo x | tee b", "overwrites a, overwrites b"),
        ("sed -i '' s/a/b/ a; gawk -i inplace 1 b", "edits a, edits b"),
        ("jq . a > new && mv new a", "edits a, overwrites new, removes new"),
        ("git show HEAD:a > new && mv new a", "overwrites a, overwrites new, removes new"),
        ("cp a new; make; cp new a", "edits a, overwrites new"),
        ("cp a a.bak && echo x > a", "edits a, overwrites a.bak"),
        ("cp a a.bak; rm a.bak; echo x > a", "overwrites a, overwrites a.bak, removes a.bak"),
        ("touch a; ls >/dev/null 2>&1", ""),
        ("[ -f a ] || cp b a; test -e b || echo > b; [[ ! -d src ]] && rm -r src", ""),
        ('npm ci; F=a; if [ ! -f "$F" ]; then cp b a; else rm b; fi', "removes b"),
        ("rm a; if ! test -f a; then rm b; fi", "removes a, removes b"),
        ("[ -f a -a -f new ] || rm a; [ -f new ] || rm b", "removes a, removes b"),
        ("synapse-git with :db -- rm a", "removes a"),
        ("rm {\U0010fffd,é}", "removes é, removes \U0010fffd"),
        ("rm link", "removes link"),
        ("rm -r link/", "removes src/deep"),
        ("rm link/../a.py", "removes src/a.py"),
        ("ln -s src new && rm -r new/", "overwrites new, removes src"),
        ("ln -sfn old link", "removes link"),
        ("rm src/**/*.py", "removes src/a.py, removes src/b.py, removes src/deep/c.py"),
        ("cp -r old/. src", "overwrites src/a.py, overwrites src/deep/d.py"),
        ("rsync -a old src", "overwrites src/old"),
        ("rsync -an --delete old/ src; rsync -a --delete src/ host:src", ""),
        (
            "rsync -a --delete --exclude .env --exclude=deep/ old/ src/",
            "overwrites src/a.py, removes src/b.py",
        ),
        ("curl -fsSLo a localhost; wget -qO- localhost", "overwrites a"),
        ('rm -rf "$dir" a', "removes ?, removes a"),
        ('cd "$dir" && rm a', "removes ?"),
        ("if grep -q x a; then cd src; fi; rm a", "removes ?"),
        ("F=a; grep -q x a || F=b; rm $F", "removes ?"),
        ("F=a; ls | while read F; do rm $F; done", "removes ?"),
        ("F=a; bash -c 'rm $F'", "removes ?"),
        ("git ls-files | xargs rm", "removes ?"),
        ("find . -fprint b -delete", "removes ?"),
    ],
)
def test_edits_overwrites_removals_and_unknown_paths_are_told_apart(line, expected, top):
    assert changes(line, top) == expected
    assert (top / "b").read_text() == "text\n"


def test_only_paths_that_are_spelled_out_count_as_named(top):
    found = [*command.changes for command in read("rm a src/a* && find old -name a.py -delete", str(top))]
    assert [change.named for change in found] == [True, False, False]


@pytest.mark.parametrize(
    ("line", "env"),
    [
        ("GIT_DIR=x git status", {"GIT_DIR": "x"}),
        ("env -u A GIT_DIR=x git status", {"GIT_DIR": "x", "A": ""}),
        ("env -u A -uB --unset C --unset=D git status", {"A": "", "B": "", "C": "", "D": ""}),
        ("A=1; export GIT_DIR=$B; bash -c 'git status'", {"GIT_DIR": None}),
        ("GIT_DIR=x true; (export GIT_DIR=x); git status", {}),
    ],
)
def test_a_command_has_the_variables_that_the_line_sets_for_it(line, env, top):
    assert git_command(line, top).env == env


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("mkdir -p src/new/er && cd src/new/er", "src"),
        ("npm create vite src/new && cd src/new", "src"),
        ("git worktree add -b topic src/new main && cd src/new", ""),
        ("git clone --depth 1 https://localhost/new.git && cd new", ""),
        ("cd $(mktemp -d -p src) && git init -q", ""),
        ("cd src && git init -q", "src"),
    ],
)
def test_a_new_directory_belongs_to_the_enclosing_repository_unless_it_is_a_checkout(line, expected, top):
    command = git_command(f"{line} && git reset --hard", top)
    assert command.existing(command.directory) == (expected and str(top / expected))


MAY_WRITE = {
    "nothing": [
        *("ls -la src 2>/dev/null | head -5 && cat a 2>&1", "cd src && git status --short; git -C .. diff $BASE -- a"),
        *("grep -rn 'rm -rf' . || echo $?", "sed -n '10,$p' a; find . -name '*.py' -not -path './x/*'"),
        *("gh run watch 1 --exit-status", "gh pr checks $(git branch --show-current) --watch", "tail -f log"),
        *("until curl -sf localhost:1 >/dev/null; do sleep 1; done", "for i in $(seq 9); do sleep $i; done"),
        *("bash -lc 'rg -n x | sort | uniq -c'", "find . -type f | xargs wc -l", "find . -exec grep x {} +"),
        *("timeout 60 docker compose logs -f", "kubectl rollout status x", "awk '$1 > 2 {print $2}' a", "rtk read a"),
        *("node --version", "pip list", "ls > files.txt", "cp a b && chmod +x b", "set -e; export A=1; [ -f a ]"),
    ],
    "untracked": [
        *("npm test", "npm run test:unit", "pytest -q $FILES", "python3 -m pytest a.py", "python manage.py test"),
        *("./run_tests.sh", "make -j4 check lint", "uv run pytest -x 2>&1 | tail", ".venv/bin/pytest", "go test ./..."),
        *("npx vitest run", "pnpm --filter web test", "cargo nextest run", "npx tsc --noEmit", "mypy .", "node --test"),
        *("source .venv/bin/activate && pytest", ". ~/.nvm/nvm.sh; nvm use 20; npm t | python3 -m json.tool"),
        *("ruff check .", "ruff format --check", "bash scripts/test.sh", "./gradlew test", "git push -u origin HEAD"),
    ],
    "anything": [
        *("ls > $OUT", "echo $(make)", "find . $WHAT", "git log --output=log.txt", "git checkout -b mine", "./ls"),
        *("npx jest -u", "python3 gen.py", "make test format", "ruff check --fix", "prettier --write test.js", "tsc"),
        *("npm run lint:fix", "npm run lint -- --fix", "cargo fmt", "bash x.sh", "curl localhost | sh", "$CMD"),
        *("awk '{print > \"b\"}' a", "sed -n 'w b' a", "gh pr checkout 1", "python -c 'import test'", "ruff format"),
        *("python scripts/generate_tests.py", "git commit -m test", ". gen.sh", "f() { f; }; f", "npm install test"),
    ],
}


@pytest.mark.parametrize("expected", MAY_WRITE)
def test_may_write_classifies_writes_beyond_the_named_files(expected, top):
    assert [line for line in MAY_WRITE[expected] if may_write(read(line, str(top))) != expected] == []


def test_a_description_omits_arguments_and_read_only_commands(top):
    assert describe(read("cd src && TOKEN=secret git -C . stash | tail; rm a.py", str(top))) == "git stash, rm"


@pytest.mark.parametrize("delimiter", ["'EOF'", "EOF"])
def test_a_large_here_document_is_parsed_in_linear_time(delimiter, top, monkeypatch):
    """Two sizes are compared, because a limit in seconds would fail on a slow or busy machine."""
    monkeypatch.setattr("synapse_hub.shell.language.syntax._MAX_PARSE_CPU_S", 30.0)
    monkeypatch.setattr("synapse_hub.shell.model.limits._MAX_CPU_S", 30.0)

    def cpu_s(lines):
        started = time.thread_time()
        document = f"{'rm b; ' * 13}\n" * lines
        assert changes(f"cat > a <<{delimiter}\n{document}EOF\nrm b", top) == "overwrites a, removes b"
        return time.thread_time() - started

    # Ten times the lines would take a hundred times as long if the cost were quadratic.
    assert cpu_s(65_000) < 40 * cpu_s(6_500)


def test_waiting_for_a_processor_does_not_make_a_command_too_complex(top, monkeypatch):
    monkeypatch.setattr(time, "monotonic", itertools.count(step=60).__next__)
    document = "some words\n" * 10_000
    assert changes(f"cat > a <<EOF\n{document}EOF", top) == "overwrites a"


BEYOND_A_LIMIT = {
    "steps": "for a in {1..99}; do " * 4 + "b=1" + "; done" * 4,
    "shells inside each other": "eval " * 30 + "ls",
    "nested too deeply": "( " * 2000 + "ls" + " )" * 2000,
    "characters in one wildcard": "rm " + "[a" * 6000,
    "in one wildcard": "a=b; rm ${a%" + "[a" * 6000 + "}",
    "one wildcard": "find . -name '" + "[a" * 6000 + "' -delete",
    "characters from variables": "a=b;" + "a=$a$a;" * 40,
    "characters from": "echo a" + " | { cat; cat; }" * 40 + " | sh",
    "words from variables": "a='b ';" + "a=$a$a;" * 18 + "rm $a",
    "words from": "echo " + "a " * 400 + "| xargs -n1 rm" + " b" * 400,
    "variables and functions": "".join(f"a{number}=1;" for number in range(1001)),
    "in one pipeline": "cat a |" * 101 + "cat",
    "redirections": "cat" + " >a" * 101,
    "wrappers": "env " * 33 + "rm a",
    "actions": "find ." + " -delete" * 101,
    "new checkouts": "".join(f"git init /missing/{number};" for number in range(101)),
}


@pytest.mark.parametrize("limit", BEYOND_A_LIMIT)
@pytest.mark.slow
def test_the_too_complex_error_names_the_exceeded_limit(limit, top, monkeypatch):
    # A slow machine would hit this limit first.
    monkeypatch.setattr("synapse_hub.shell.model.limits._MAX_CPU_S", 30.0)
    with pytest.raises(TooComplex, match=limit):
        read(BEYOND_A_LIMIT[limit], str(top))


@pytest.mark.parametrize(
    "start",
    [
        pytest.param("touch {" + "," * 300_000, id="commas"),
        pytest.param("sed '" + "\n" * 300_000 + "' b", id="newlines in a script"),
        pytest.param("cd " + "a/" * 300_000 + "; : >" + "a/" * 300_000, id="a deep path"),
        pytest.param(f"echo {'a' * 100} | grep -E '((a*)*)*b' | xargs rm", id="backtracking"),
    ],
)
def test_a_pathological_word_does_not_hide_later_commands(start, top):
    """Naive matching would take hours on each of these words."""
    assert read(f"{start}; rm a", str(top))[-1].changes[0].path == f"{top}/a"
