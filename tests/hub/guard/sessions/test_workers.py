"""A worker is an agent session inside `synapse-git run`. It keeps its name and uses the run's claim."""

import pytest

from tests.simulated_agent import routes
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.open_runs import holding


@pytest.fixture
def worker(box, repo, claude):
    def started(env):
        agent = SimulatedAgent.started(box, route=routes.OwnProcess, batches=False, env=env)
        agent.event("UserPromptSubmit", prompt="add a basket")
        agent.write("src/basket.txt")
        return agent

    return started


def uncommitted(box):
    return box.done("git", "status", "--porcelain", "-uall").split()[1::2]


def test_the_script_can_undo_and_commit_a_workers_edits_as_the_run(box, worker):
    """The worker itself is introduced under its own name, and uses the run's claim."""
    box.write("mine.txt")
    with holding(box, "-t", "job", "src") as env:
        agent = worker(env)
        assert "You are claude-1" in agent.introductions[0]
        assert "release" not in agent.heard()
        agent.run("synapse-git check src && synapse-git claim --add docs && synapse-git checkpoint --data 4711")
        assert "4711" in box.done("synapse-git", "checkpoint", "--show", env=env)
        agent.exit(suddenly=True)
        box.done("synapse-git", "undo", "run-job", "--last", env=env)
        assert uncommitted(box) == ["mine.txt"]
        [turn] = box.done("synapse-git", "turns").splitlines()[1:]
        assert turn.startswith("claude-1")
        assert "undone" in turn
        box.done("synapse-git", "redo")
        box.done("synapse-git", "commit", "-m", "basket", env=env)
    assert uncommitted(box) == ["mine.txt"]


def test_a_chosen_name_wins_even_if_it_looks_like_a_runs(box, worker):
    with holding(box, "-t", "job", "--agent", "run-job", "src") as env:
        assert "You are run-job" in worker(env).introductions[0]


def test_a_background_worker_gets_only_the_runs_claim_and_joins_no_turn(box, worker, claude):
    holder = claude("holder")
    holder.event("UserPromptSubmit", prompt="start the fleet")
    holder.run("synapse-git claim docs -t guide")
    holder.write("docs/guide.txt")
    with holding(box, "-t", "job", "src", env=holder.shell_env) as env:
        agent = worker(env)
        assert agent.write("docs/other.txt", check=False).refusal
        assert not agent.run("synapse-git release -t guide", check=False).ok
        agent.exit(suddenly=True)
    holder.event("Stop")
    box.done("synapse-git", "undo", holder.name, "--last")
    assert uncommitted(box) == ["src/basket.txt"]
    holder.run("git add -A && git commit -qm basket")


def test_the_script_can_undo_the_work_of_a_worker_that_is_still_open(box, worker):
    with holding(box, "-t", "job", "src") as env:
        worker(env).event("Stop")
        box.done("synapse-git", "undo", "run-job", env=env)
    assert uncommitted(box) == []


def test_a_retry_discards_the_earlier_workers_draft_without_a_loss_report(box, worker):
    """The script can also release a claim that the earlier worker has left."""
    with holding(box, "-t", "job", "src") as env:
        first = worker(env)
        first.write("src/a.py")
        first.run("synapse-git claim -t extra docs")
        first.exit()
        box.done("synapse-git", "release", "-t", "extra", env=env)
        assert "took away" not in worker(env).run("git reset -q --hard").told


def test_a_resumed_session_brings_no_older_lines_into_a_run(box, worker, claude):
    earlier = claude("resumed")
    earlier.play_turn("write a guide", ["echo guide >guide.txt"])
    earlier.exit()
    with holding(box, "-t", "job", "src") as env:
        resumed = SimulatedAgent.started(box, session="resumed", source="resume", route=routes.OwnProcess, env=env)
        resumed.play_turn("add a basket", ["echo basket >src/new.txt"])
        resumed.exit()
        assert "guide.txt" not in box.done("synapse-git", "diff", "run-job")
        assert "guide.txt" in worker(env).run("git clean -fdq", check=False).question


def test_a_worker_can_read_its_runs_messages_and_gets_a_broadcast_once(box, worker):
    with holding(box, "-t", "job", "src") as env:
        agent = worker(env)
        box.done("synapse-git", "send", "main is frozen", agent="ana")
        box.done("synapse-git", "send", "--to", "run-job", "word " * 300 + "THE END", agent="ana")
        told = agent.run("true").told
        assert told.count("main is frozen") == 1
        assert "THE END" not in told
        advice = told.partition("The whole message: ")[2].splitlines()[0]
        assert "THE END" in agent.run(advice).result.out


def held(box):
    return {claim["task_id"]: claim["paths"] for claim in box.synapse("status", "--json").json()["claims"]}


@pytest.mark.parametrize(
    ("started_by_agent", "typed", "granted"),
    [(False, "src/a.py docs", ["docs", "src/a.py"]), (True, "src/a.py docs", ["docs"]), (True, "src/a.py", ["mine"])],
)
def test_a_workers_named_claim_is_separate_from_the_runs_claim(box, worker, claude, started_by_agent, typed, granted):
    starter_env = claude("starter").shell_env if started_by_agent else None
    with holding(box, "-t", "job", "src", env=starter_env) as env:
        agent = worker(env)
        agent.run(f"synapse-git claim {typed} -t mine")
        assert (held(box)["job"], held(box)["mine"]) == (["src"], granted)
        agent.write("src/a.py")
        agent.write("docs/new.txt")
        agent.run("synapse-git release -t mine")
        assert "mine" not in held(box)
        assert held(box)["job"] == ["src"]


def test_a_worker_releases_its_task_by_name_by_path_or_with_all(box, worker):
    with holding(box, "-t", "job", "src") as env:
        agent = worker(env)
        for words in ("mine", "src/a.py docs", "--all"):
            agent.run(f"synapse-git claim src/a.py docs -t mine && synapse-git release {words}")
            assert "mine" not in held(box)
        assert held(box)["job"] == ["src"]
