"""The parser predicts the output of Git's listings, `find` and common filters such as grep and sed.

The real programs are the oracle.
"""

import random
import shlex
import subprocess

import pytest

from synapse_hub.guard.rules.commands.resolve import expanded
from synapse_hub.shell.parser import TooComplex, read
from tests.faults import scale
from tests.hub.guard.rules.commands.scratch_repository import MARK_AS_GUARDED, environment

SET_UP = """
git init -q -b main --template= . && mkdir -p d/e hollow fresh build && echo build >.gitignore && ln -s d link
for f in a b gone old staged d/x.py d/e/Y.PY; do echo "the file $f" >$f; done
git add . && git commit -qm base && git branch merged && git branch fix/Old && git worktree add -q .git/w -b used
git switch -qc topic && git commit -q --allow-empty -m 'a topic' && git branch -qu main && git switch -q main
git remote add origin /missing && git config branch.merged.remote origin
git config branch.merged.merge refs/heads/merged
echo x | tee a staged d/x.py new d/new.py fresh/f build/out >/dev/null; : >d/empty
git add staged && git mv old renamed && rm gone && touch -t 202001010000 new
git init -q --template= build/nested && touch build/nested/f
git config alias.again '!git again; git again; git again'
"""
KNOWN = [
    *("git branch", "git branch -v", "git branch -vv", "git branch --list 'fix/*' topic", "git branch --merged"),
    *("git branch --no-merged main", "git branch --contains topic", "git branch --merged=topic --no-contains topic"),
    *("git branch --format '%(refname:short) %(upstream:track)'", "git branch --show-current"),
    *("git for-each-ref --format='%(refname:short)' refs/heads", "git for-each-ref 'refs/heads/*'"),
    *("git merge-base HEAD topic", "git rev-parse topic", "git rev-parse --abbrev-ref HEAD", "git rev-parse --git-dir"),
    *("git -C d rev-parse --git-dir", "git -C .git/w rev-parse --git-common-dir"),
    *("git diff --name-only", "git diff --name-only --cached", "git diff HEAD --name-only"),
    *("git diff --name-only --diff-filter=D", "git diff --name-only -- '*.py' a"),
    *("git -C d diff --name-only", "git -C d diff --name-only --relative"),
    *("git ls-files -m", "git ls-files -d", "git ls-files -o", "git -C d ls-files -mo --exclude-standard"),
    *("git ls-files -o --exclude-standard d",),
    *("git status --porcelain", "git status -s -uall", "git status -s -uno | cut -c4-"),
    *("git branch | grep -vE '^\\*|merged'", "git branch | grep -v '*'", "git branch | grep -v 'main\\|topic'"),
    *("git branch | grep -iw old", "git branch | grep -Fx '* main'", "git branch | egrep -e '^\\s+(fix|top)'"),
    *("git branch -vv | grep ': gone]' | awk '{print $1}'", "git branch -v | awk '!/main/ {print $NF}'"),
    *("git branch | sed 's/^[[:space:]*+]*//' | sed /main/d", "git branch | tr -d ' *' | sort -r | head -2"),
    *("git branch | tail -n +2 | cut -d/ -f2", 'git branch | grep -v "$(git branch --show-current)" | tail -1'),
    *("git branch | awk 'NR>1 {print $1}'", "git branch | awk 'NR != 2 && !/top/ {print $NF}'"),
    *("git branch | awk '$1 == \"*\" {print $2}'", "git branch | awk '$1 !~ /^[*+]/ {print $1}'"),
    *("git branch | cut -c1 | tr -d ' ' | uniq", "git branch -v | tr -s ' ' | cut -d' ' -f2"),
    *("git worktree list", "git -C .git/w worktree list --porcelain", "git worktree list | sed 1d", "seq 3", "seq 2 4"),
    *("git worktree list --porcelain | sed -n 's/^worktree //p'", "git worktree list | sed -n /used/p"),
    *("git worktree list | sed 's|^/||'", "git worktree list | awk '/git\\/w/ {print $1}'"),
    *("git branch | sed -n '2!p'", "git branch | sed -e 's/^[ *+]*//'", "git branch | xargs", "seq 3 | tr '\\n' ' '"),
    *("git branch | grep -m1 m", "git branch | grep -o 'e[a-z]'", "git branch | awk '/m/{print $NF; exit}'"),
    *("git branch | awk '{print substr($0, 3)}'", "git branch --format '%(refname:lstrip=2)'"),
    *("git branch | grep -e top -e 'd$'", "git branch | grep -ve 'c$' -e '*' -e '^+'", "git branch --sort=-refname"),
    *("git branch | grep -Fx -e '* main' -e used", "git branch | egrep -iw -e old -e 'top|used'"),
    *("git branch --sort -committerdate | head -3", "git for-each-ref --sort=authordate refs/heads"),
    "printf '%s\\n' 10 9 10 | sort -nu",
    *("find d", "find d/ link -type f", "find link/ -iname '*.py'", "find . -maxdepth 1 -type l", "find missing"),
    *("find . -name .git -prune -o -empty -print", "find d -mindepth 2", "find d ! -path '*/e/*' -a -not -type d"),
    *("find d \\( -name 'x*' -o -name '[^a-m]*.py' \\) -type f", "find new a -mtime +7", "find new a -mmin -60"),
    "find d -depth -name e -prune -o -print",
]  # fmt: skip
UNKNOWN = [
    *("git branch made", "git branch -v made", "git branch -D topic", "git diff --name-only --output=made"),
    *("git -c core.pager=x branch", "git branch | sort -o made", "git branch | tee made", "git branch | grep a b"),
    *("git branch | sed 's/a/b/w made'", "git branch | sed 's/[/]/w/'", "git branch | awk '{print $1 > \"made\"}'"),
    *("git branch | grep -E 'a{2}'", "git branch | grep '\\(a\\)\\1'", "git branch | grep -ea -e b"),
    *("git branch --merged missing", "git diff --name-only topic", "git diff --name-only -- ':!a'"),
    *("git -C build/nested ls-files -o", "git init -q made; git -C made branch", "git stash; git diff --name-only"),
    *("git switch topic; git branch --merged", "find -L d", "find d -perm 644", "find d \\( -name a", "find d -o"),
    *("cp -r d made; find made", "git branch | sed -ne 1p -e 2p", "git branch | xargs touch"),
]


@pytest.fixture(scope="module")
def top(tmp_path_factory):
    top = tmp_path_factory.mktemp("listings").resolve()
    subprocess.run(["bash", "-ec", SET_UP + MARK_AS_GUARDED], cwd=top, env=environment(top), check=True)
    return top


def predicted(source, top):
    return read(f'use "$({source})"', str(top), asks_git=True)[-1].words[1]


def printed(source, top):
    ended = subprocess.run(["bash", "-c", source], cwd=top, env=environment(top), capture_output=True, text=True)
    return ended.stdout.rstrip("\n")


@pytest.mark.parametrize("source", KNOWN)
def test_the_predicted_output_matches_the_real_programs(source, top):
    order = sorted if source.startswith(("find", "git -C d ls-files")) else list
    assert order(predicted(source, top).split("\n")) == order(printed(source, top).split("\n"))


@pytest.mark.parametrize("source", UNKNOWN)
def test_unsupported_commands_have_unknown_output_and_are_not_run(source, top):
    assert predicted(source, top) is None
    assert not (top / "made").exists() and not (top / ".git/refs/heads/made").exists()


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("git switch topic; use $(git branch --list main topic | grep -v '\\*')", ["main"]),
        ("git branch --no-merged main | while read -r b; do use \"$b\"; done", ["topic"]),
        ("git branch | grep nothing | xargs -r use", []),
        ("git ls-files -z -d | xargs -0 -n1 use", ["gone"]),
        ("mapfile -t all < <(git branch --format '%(refname:short)' -l 'm*'); use ${all[@]}", ["main", "merged"]),
        ("git worktree remove x; git branch -D y; use $(git -C .git/w branch --show-current)", ["used"]),
    ],
)  # fmt: skip
def test_predicted_output_becomes_the_arguments_of_a_later_command(line, expected, top):
    commands = read(line, str(top), asks_git=True)
    assert [*command.words[1:] for command in commands if command.program == "use"] == expected


@pytest.mark.parametrize(
    "body",
    [
        *('[ "$b" = topic ] && continue; use $b', '[ "$b" != main ] || continue; use $b', "use $b; continue; use 1"),
        *("[[ $b == m* ]] && use $b", '[[ $b == "m*" ]] || use $b', 'if [[ $b != */"O"* ]]; then continue; fi; use $b'),
        *("case $b in m*|used) continue;; topic) use 1;; esac; use $b", "case $b in fix/*) use $b;; *) use 1;; esac"),
        *("(continue); use $b", "grep -q x gone && continue; use $b", "for i in 1; do continue; done; use $b"),
        *("if grep -q x gone; then continue; fi; use $b", 'use "$b" "$rest"', "[ $b = main ] && { continue; }; use $b"),
        *("[[ $b =~ ^m ]] && use $b", "[[ ! $b =~ ^(main|used)$ ]] || continue; use $b", '[[ $b =~ "x/" ]] && use $b'),
        *("re='^[t-u]+'; [[ $b =~ $re ]] && use $b", "[[ $b == m* && $b != main || $b = used ]] && use $b"),
        *("[[ -n $b && ! ( $b == m* ) ]] && use $b", '[ "$b" != main -a ! "$b" = used ] && use $b'),
        *("echo $b | grep -q ^m && use $b", "if ! echo $b | grep -qE 'in|ed'; then use $b; fi"),
        *('grep -qv m <<<"$b" || continue; use $b', "if printf %s $b | grep -i old >/dev/null; then use $b; fi"),
        *("[[ $(basename $b) == O* ]] && use $b", "case ${b##*/} in m*) use $b;; esac", "cat $b | grep -q m || use $b"),
        "if [ $b = main ]; then use 1; elif [[ $b == m* ]]; then use 2; else continue; fi; use $b",
        "[[ -n $(use $b >&3) && $b == x ]] 3>&1",
    ],
)
def test_a_loop_picks_the_same_items_as_in_the_shell(body, top):
    line = f"while read -r b rest; do {body}; done < <(git branch --format '%(refname:short) a  b')"
    used = [command.words[1:] for command in read(line, str(top), asks_git=True) if command.program == "use"]
    assert [*map(" ".join, used)] == printed(f'use() {{ echo "$@"; }}; {line}', top).split("\n")


def test_an_alias_that_expands_to_itself_repeatedly_is_too_complex(top):
    with pytest.raises(TooComplex, match="aliases"):
        list(expanded(read("git again", str(top))))


def expression(chance, depth=0):
    """Return a random extended regular expression. ``chance`` is the random generator."""
    parts = []
    for _ in range(chance.randint(1, 3)):
        is_group = depth < 2 and chance.random() < 0.3
        atom = chance.choice(["a", "b", ".", "[^a]", "[a-c]", "\\.", "[[:digit:]]"])
        atom = f"({expression(chance, depth + 1)}|{expression(chance, depth + 1)})" if is_group else atom
        parts.append(atom + chance.choice(["", "", "*", "+", "?"]))
    return "".join(parts)


def test_regular_expressions_match_as_in_grep_and_sed(top):
    chance, too_slow = random.Random(1), 0
    for _ in range(scale.times(40, 2000)):
        lines = " ".join("".join(chance.choices("aabbc.1", k=chance.randint(1, 6))) for _ in range(12))
        pattern = chance.choice(["", "", "^"]) + expression(chance) + chance.choice(["", "", "$"])
        for command in (f"grep -E {shlex.quote(pattern)}", f"sed -E {shlex.quote(f's/{pattern}/-/g')}"):
            source = f"printf '%s\\n' {lines} | {command}"
            # The C library needs hours for a few of these patterns.
            expected = printed(f'ulimit -t 10; {source}; [ $? -lt 128 ] || echo "too slow"', top)
            too_slow += expected == "too slow"
            assert expected in (predicted(source, top), "too slow"), source
    assert too_slow < 5
