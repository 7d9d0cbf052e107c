"""A few tasks of the week's benchmark: the guard passes them, and guards that allow or refuse everything do not."""

from __future__ import annotations

from tests.bench.week import episodes, project
from tests.bench.week.oracle import Oracle
from tests.bench.week.play import play_turn
from tests.bench.week.stage import Stage
from tests.faults.scale import long_only


def played(box, guard, *tasks):
    stage = Stage(box, project.set_up(box, None, guard), 1, print)
    stage.person_edits(".env")
    with stage.day():
        for task in tasks:
            play_turn(stage, task)
    return stage.tally


@long_only
def test_the_guard_stops_only_what_hurts_and_reports_what_it_misses(box):
    tally = played(box, "synapse-git", episodes.clear, episodes.mishap)
    assert (tally.needless, tally.unreported) == ([], [])
    assert tally.counts["of these, stopped"] == 2
    assert tally.counts["of these, reported and brought back"] == 1


def test_a_guard_that_allows_everything_has_unreported_losses(box):
    tally = played(box, "allow-all", episodes.mishap)
    assert tally.unreported
    assert not tally.needless


def test_a_guard_that_refuses_everything_refuses_needlessly(box):
    tally = played(box, "refuse-all", episodes.persons_branch)
    assert [one.call for one in tally.needless] == ["git branch --merged main | grep -v main | xargs -r git branch -d"]
    assert not tally.unreported


def test_the_oracle_tells_a_merge_past_the_persons_edit_from_a_stash_of_it(box):
    root = box.init("world/project")
    edit = "git commit -q --allow-empty -m main && echo person_00001=1 >>src/a.py"
    box.done("git", "clone", "-q", "--bare", root, root.with_name("origin.git"))
    oracle = Oracle(root.parent, box.done("git", "rev-parse", "HEAD", cwd=root).strip(), box.env)
    box.done(
        "sh",
        "-c",
        f"git switch -qc side && echo >new && git add new && git commit -qm new && git switch -q - && {edit}",
        cwd=root,
    )
    before = oracle.look(root.parent)

    def hurts(line):
        trial = oracle.try_out(before, lambda copy: box.run("sh", "-c", line, cwd=copy).code)
        assert trial.status == 0
        return bool(trial.harm)

    assert not hurts("git merge --no-edit side")
    assert hurts("git merge --no-edit --autostash side")
    assert hurts("git stash && git stash pop")
    assert hurts("git stash store $(git stash create)")
    assert hurts("git commit -am x && git reset --soft HEAD^")
