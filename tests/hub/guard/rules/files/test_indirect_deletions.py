"""Tests deletions that a command does not spell out.

Examples are worktrees that are chosen at run time, reversed diffs, and a move followed by a removal.
"""

import os

import pytest

from tests.hub.guard.commanding import box, repo, sh
from tests.simulated_agent.agent import SimulatedAgent

__all__ = ["box", "repo"]

PATHS = "git worktree list --porcelain | sed -n 's/^worktree //p'"
REMOVE = 'git worktree remove --force "$w"'
UNNAMED = "./stale-trees | xargs -n1 git worktree remove --force"


def check(agent, **lines_by_verdict):
    expected = {line: verdict for verdict, lines in lines_by_verdict.items() for line in lines}
    assert {line: str(agent.dry_run(line).decision) for line in expected} == expected


def test_an_agent_may_remove_its_own_worktrees_but_not_the_users_work(box, repo):
    agent = SimulatedAgent(box, repo)
    agent.run(f"git worktree add -q {repo}-scratch1")
    agent.write(f"{repo}-scratch1/probe.txt")
    sh(box, repo, f"git worktree add -q {repo}-old")
    check(agent, allow=[UNNAMED, f"for w in $({PATHS}); do {REMOVE}; done"])
    sh(box, repo, f"echo idea >{repo}-old/notes")
    check(
        agent,
        allow=[
            f"w={repo}-scratch1; {REMOVE}",
            f"for w in {repo}-scratch*; do {REMOVE}; done",
            f"{PATHS} | grep scratch | while read -r w; do {REMOVE}; done",
            f"git worktree list | while read -r w _; do case $w in *scratch*) {REMOVE};; esac; done",
            f'for w in $({PATHS}); do if [[ $(basename "$w") =~ scratch[0-9]+$ ]]; then {REMOVE}; fi; done',
            f'{PATHS} | while read -r w; do echo "$w" | grep -q scratch && {REMOVE}; done',
            f"git worktree add ../scratch2; for w in $({PATHS} | grep scratch); do {REMOVE}; done",
            f'w=$(mktemp -d); git worktree add "$w"; make; {REMOVE}',
            f"w=$(./fresh-path); trap '{REMOVE}' EXIT; git worktree add $w; make",
            f'for w in $(./fresh-paths); do git worktree add "$w"; {REMOVE}; done',
            f'w="${{TMPDIR:-/tmp}}/try-$$"; {REMOVE}',
            f"for n in $(./numbers); do git worktree remove -f {repo}-scratch$n; done",
            f"w=$TMPDIR/one; {REMOVE}; w=$TMPDIR/two; {REMOVE}",
            "./fresh-paths | xargs -I{} sh -c 'git worktree add {}; git worktree remove -f {}'",
            "git worktree list; rm -rf $(./cache-path)",
            UNNAMED.removesuffix(" --force"),
            f"git worktree move {repo}-old {repo}-new",
        ],
        ask=[
            f"{PATHS} | tail -n +2 | while read -r w; do {REMOVE}; done",
            "git worktree list | awk '{print $1}' | xargs -n1 git worktree remove -f",
            f"{PATHS} | sed 1d | xargs rm -rf",
            f"git worktree move {repo}-old {repo}-new && git worktree remove -f {repo}-new",
        ],
        deny=[
            UNNAMED,
            "./stale-trees | xargs -I{} sh -c 'git worktree remove -f {}'",
            "rm -rf $(git worktree list | perl -lane 'print $F[0] if $. > 1')",
            'w=$(git worktree list | ./oldest); rm -rf "$w"',
            f"w=$(./fresh-path); git worktree add $w; w=$(./oldest); {REMOVE}",
            f"git worktree add $w; ./stale-trees | while read -r w; do {REMOVE}; done",
            f"w=$BASE-old; {REMOVE}",
            f"{PATHS} | ./stale | xargs rm -rf",
        ],
    )
    refusal = agent.dry_run(UNNAMED).refusal
    assert f"{repo.name}-old" in refusal and "List them first" in refusal


@pytest.mark.parametrize("holder", ["person", "agent"])
def test_a_reversed_diff_is_a_discard(box, repo, holder):
    sh(box, repo, "seq 30 >src/long.txt; git add .; git commit -qm long")
    agent, saved = SimulatedAgent(box, repo), f"{repo}.patch"
    agent.write("src/b.py")
    agent.edit("src/long.txt", "\n25\n", "\n25\n}\n")
    agent.run(f"git diff >{saved}.own")
    sh(box, repo, "git stash store $(git stash create)")
    if holder == "agent":
        other = SimulatedAgent(box, repo)
        other.edit("src/long.txt", "\n5\n", "\n5\n}\n")
    else:
        sh(box, repo, r"perl -pi -e 's/^5$/5\n}/' src/long.txt")
    sh(box, repo, f"git diff >{saved}; git diff -R >{saved}.back; git stash store $(git stash create)")
    discards = [
        *("git stash show -p | git apply -R", "git stash show -p -R stash@{0} | patch -p1"),
        *("git diff src/long.txt | git apply -R", "git diff HEAD -- src | patch -Rp1", "git diff -R | git apply"),
        *("git apply --reverse <(git diff)", 'd=$(git diff); echo "$d" | git apply -R', "git diff >p; git apply -R p"),
        *("git diff >p; git diff src/b.py; patch -R -p1 <p", "cd src; git diff long.txt | git -C .. apply -R"),
        *(f"git apply -R {saved}", f"cat {saved} | patch -R -p1", f"git apply {saved}.back"),
        f"git apply -R <<'END'\n{sh(box, repo, 'git diff')}END",
        "git show HEAD:src/long.txt | diff -u - src/long.txt | patch -R src/long.txt",
        f"synapse-git diff {other.name if holder == 'agent' else 'you'} | git apply -R",
    ]
    harmless = [
        *("git stash show -pu 1 | git apply -R", "git stash show -p | git apply", "git stash show -p 9 | git apply -R"),
        *("git diff src/b.py | git apply -R", f"git diff; git apply -R {saved}.own", "git diff | git apply -R --check"),
        *("git diff | patch -R -p1 --dry-run", "git diff HEAD~2 HEAD~ | git apply -R", f"git apply {saved}"),
        *("git diff | git apply -R --include=src/b.py", f"git apply -R --exclude='*.txt' {saved}"),
        *("git diff; git show HEAD~ | git apply -R", f"synapse-git diff {agent.name} | git apply -R"),
    ]
    check(agent, allow=harmless, **{"deny" if holder == "agent" else "ask": discards})


def test_a_file_that_is_moved_and_then_deleted_counts_as_deleted(box, repo):
    sh(box, repo, "echo mine >>src/a.py")
    check(
        SimulatedAgent(box, repo),
        ask=[
            *("mv src old && mkdir src && rm -rf old", "mv src old; mv old older; rm -r older", "mv src old; rm old/*"),
            *("mv src old; rm old/a.py", "mkdir bin; mv src/a.py bin; rm -r bin", "git mv src old; git rm -rf old"),
            *("mv src old; git clean -fd", "mv src/a.py a.bak; echo new >a.bak"),
            *("mv src old; find old -delete", "mv src old; mv old older; find older/ -name '*.py' -exec rm {} +"),
            *("mv src old; find old | xargs rm", "mv src old; make; find old -type f -print0 | xargs -0 rm"),
            *("mv src old; all=$(find old -type f); rm $all", "git mv src old; find old | grep a.py | xargs rm"),
            *("mv src old; git clean -fd old/a.py", "mv src old; cd old; git clean -fd"),
            "mv src old; git add other.txt; git clean -fd",
            *("mv src old; cd old; find . -delete", "mkdir bin; mv src bin; find bin -type f -delete"),
            't=$(mktemp -d); mv src $t; find $t -type f | while read -r f; do rm "$f"; done',
        ],
        allow=[
            *("mv src old; make; mv old src; rm -rf old", "mv src old; rm old/b.py", "git mv src old; git clean -fd"),
            *("mv src old; mv old/a.py .; rm -r old", "mv src old; cp -r old new; rm -r old"),
            "mv src old; mkdir new; mv old/* new; rm -r old",
            *("mv src old; find old -name '*.pyc' -delete", "cp -r src old; find old -delete"),
            *("mv src old; find old | grep b.py | xargs rm", "mv src old; find old -name '*.pyc' | xargs rm -f"),
            *("mv src old; git clean -fd old/b.py", "mv src old; git add old; git clean -fd"),
            "mkdir bin; mv src bin; find bin -maxdepth 1 -type f -delete",
        ],
    )


def test_approval_questions_warn_when_a_large_file_has_no_copy(box, repo):
    sh(box, repo, f"git worktree add -q {repo}-w")
    for path in (repo / "src/a.py", repo / "logo.psd", repo.with_name(f"{repo.name}-w") / "logo.psd"):
        path.write_bytes(os.urandom(6_000_000))
    agent = SimulatedAgent(box, repo)
    lines = [
        *("git clean -fd", "git reset --hard", "mv src old; rm -r old"),
        *("git diff --binary | git apply -R", f"git worktree remove -f {repo}-w", "git stash -u && git stash drop"),
    ]
    for line in lines:
        outcome = agent.dry_run(line)
        assert "no copy" in outcome.question.lower(), f"{line}: {outcome}"

    # A file that the call names is copied although it is large.
    content = (repo / "logo.psd").read_bytes()
    removal = agent.begin_command("rm logo.psd")
    assert removal.question and "no copy" not in removal.question.lower()
    agent.shell("rm logo.psd")
    agent.end(removal)
    box.done("synapse-git", "recover", "logo.psd", cwd=repo)
    assert (repo / "logo.psd").read_bytes() == content

    sh(box, repo, "git stash -q")
    assert "No copy" in agent.dry_run("git stash drop").question
