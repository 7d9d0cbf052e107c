"""Tests forced deletions of branches whose names are only known at run time. The guard assumes the worst case."""

import pytest

from tests.hub.guard.commanding import box, repo, sh, verdicts
from tests.simulated_agent.agent import SimulatedAgent

__all__ = ["box", "repo"]

UNNAMED = (
    "git fetch -p && git branch -vv | grep ': gone]' | awk '{print $1}' | xargs git branch -D",
    "git pull; for b in $(git branch -vv | grep gone | cut -d' ' -f3); do git branch -D $b; done",
    './stale.sh | while read b; do git branch -d "$b" || git branch -D "$b"; done',
    "git branch --delete --force $(./stale.sh)",
    "git branch -D fix/$NAME",
    "git switch -c copy $b && git switch - && git branch -D copy $b",
    "git update-ref -d refs/heads/fix/$NAME",
    "git branch --merged; git branch -D $(./stale.sh)",
    "git branch --merged | xargs git branch -d; ./stale.sh | xargs git branch -D",
    "./stale.sh | xargs -I% sh -c 'echo %; git branch -D %'",
    "b=fix/$NAME; ./check && b=tmp-$NAME; git branch -D $b",
)


@pytest.fixture
def agent(box, repo):
    """An agent with a commit on tmp-1, in a repository where the user has a commit on fix/task."""
    sh(box, repo, "git switch -qc fix/task; echo x >>src/a.py; git commit -qam task; git switch -q main")
    agent = SimulatedAgent(box, repo)
    agent.run("git switch -qc tmp-1; echo y >>src/b.py; git commit -qam own")
    return agent


def test_deleting_unknown_branches_is_refused_only_if_others_may_lose_commits(box, repo, agent):
    sh(box, repo, "git branch fix/twin fix/task; git branch -u main fix/task; git branch -u main fix/twin")
    for line in UNNAMED:
        outcome = agent.dry_run(line)
        assert outcome.decision == "deny", line
        assert "fix/task" in outcome.reason and "List them first" in outcome.reason
    sh(box, repo, "git tag kept fix/task; git switch -q main")
    assert verdicts(agent, *UNNAMED) == ["allow"] * len(UNNAMED)


def test_cleaning_up_ones_own_branches_asks_nothing(agent):
    for line in (
        "git switch main && git branch -D tmp-1",
        "git switch main; b=tmp-1; git branch -D $b",
        "git switch main; for b in tmp-1 side; do git branch -D $b; done",
        "git switch main; for n in $(seq 3); do git branch -D tmp-$n; done",
        "git switch main && git pull && git branch | grep tmp- | xargs git branch -D",
        "git switch main; git branch --list 'tmp-*' | while read b; do git branch -D $b; done",
        "git switch main && git pull && git branch --merged | grep -v main | xargs git branch -D",
        "git switch main && git branch -D @{-1}",
        "git push && b=$(git branch --show-current) && git switch main && git branch -D $b",
        'b=$(git symbolic-ref --short HEAD); git switch main; git branch -D "$b"',
        "git switch -c try && b=$(git rev-parse --abbrev-ref HEAD) && git switch - && git branch -D $b",
        'b=$(uuidgen); git checkout -q -b "$b" && make; git checkout -; git branch -D "$b"',
        "b=$(date +%s); W=$(mktemp -d); git worktree add $W -b $b; git worktree remove $W; git branch -D $b",
        "./stale.sh | xargs git branch -d",
        "git switch main; git branch --sort=-committerdate | grep -e tmp- -e try- | xargs git branch -D",
        "b=tmp-$ONE; git branch -D $b; b=try-$TWO; git branch -D $b",
        "./numbers | while read n; do b=tmp-$n; git branch -D $b; done",
        "./numbers | xargs -I{} sh -c 'git branch -D tmp-{}'",
        "all=$(git branch --merged | ./pick); git branch; for b in $all; do git branch -D $b; done",
        'all=$(git branch --merged | ./pick); echo "$all" | xargs git branch -D',
        "while read b; do git branch -D $b; done < <(git branch --merged | ./pick)",
    ):
        assert verdicts(agent, line) == ["allow"], line


def test_a_filter_for_gone_branches_excludes_those_without_an_upstream(agent):
    listing = "git fetch -p && git branch -vv"
    for line in (
        *UNNAMED[:2],
        f"{listing} | awk '/: gone]/{{print $1}}' | xargs -r git branch -D",
        "git fetch -p; git for-each-ref --format='%(refname:short) %(upstream:track)' refs/heads"
        """ | awk '$2 == "[gone]" {print $1}' | xargs git branch -D""",
    ):
        assert verdicts(agent, line) == ["allow"], line
    for selection in (
        "grep -v gone",
        "grep '[gone]'",
        "grep -E 'fix|gone'",
        "awk '!/gone/{print $1}'",
        "grep gone | ./x",
    ):
        assert verdicts(agent, f"{listing} | {selection} | xargs git branch -D") == ["deny"], selection
    assert verdicts(agent, "git fetch -p; git branch -D $(git branch -vv | grep gone) $OTHER") == ["deny"]
