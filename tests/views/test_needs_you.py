"""Test the "needs you" list of `status`: when an item appears, when it is removed, and how the user is notified."""

import json
import time

import pytest

from synapse_git.agents.agent_tasks import AgentTask
from synapse_git.client import hub_client
from synapse_git.views import marks, unseen_turns
from tests.cli.status.views import link
from tests.history.in_process import store_of
from tests.simulated_agent.agent import SimulatedAgent
from tests.support import shop
from tests.support.shop import as_person
from tests.support.waiting import until


@pytest.fixture
def agent(box):
    shop.create(box)
    return SimulatedAgent.started(box)


def listed(box):
    return hub_client.query(box.env, "/v2/overview").document["needs_you"]


def kinds(box):
    return [(item["kind"], item["agent"]) for item in listed(box)]


def unseen(box):
    return [(item["agent"], item["turns"]) for item in listed(box) if item["kind"] == "finished"]


def turn(agent, path, answer="Done."):
    agent.event("UserPromptSubmit", prompt=f"write {path}")
    agent.append(path, f"line of {answer}")
    agent.event("Stop", last_assistant_message=answer)


def own_branch(box):
    as_person(box, "git worktree add -q ../own && cd ../own && echo 1 >x && git add x && git commit -qm x")


def test_a_finished_turn_is_listed_until_seen_or_answered(box, agent):
    turn(agent, "a.txt", "Stuck:\n\x1b[2Jtwo tests fail")
    status = box.synapse("status", "--json").json()
    assert status["needs_you"] == listed(box)
    assert [(row["unseen"], row["answer"]) for row in status["agents"]] == [(1, "Stuck: [2Jtwo tests fail")]
    assert "two tests" not in box.done("synapse-git", "log", "--json")

    agent.event("UserPromptSubmit", prompt="then write b")
    agent.append("b.txt")
    assert unseen(box) == []
    agent.event("UserPromptSubmit", prompt="and c, typed meanwhile")
    agent.append("c.txt")
    agent.event("Stop")
    assert unseen(box) == [("claude-1", [2, 3])]
    new = box.synapse("diff", "--new", "--json").json()["turns"]
    assert [[file["path"] for file in shown["files"]] for shown in new] == [["b.txt"], ["c.txt"]]
    text = box.synapse("diff", "claude-1", "--new", "--", "c.txt").out
    assert text.startswith('# turn 3 of claude-1: "and c, typed meanwhile"\ndiff --git a/c.txt') and "b.txt" not in text

    assert "only a person" in agent.shell("synapse-git seen").err
    assert "no agent is called claude-7" in as_person(box, "synapse-git seen claude-7")
    assert as_person(box, "synapse-git seen claude-1") == "Marked as seen: 2 turns\n"
    box.stop_hub()
    assert listed(box) == []

    agent.event("UserPromptSubmit", prompt="<task-notification>done</task-notification>")
    agent.event("Stop")
    assert listed(box) == []
    agent.event("UserPromptSubmit", prompt="<task-notification>done</task-notification>")
    agent.append("d.txt")
    agent.event("Stop")
    assert unseen(box) == [("claude-1", [3])]


def test_the_users_commit_undo_or_merge_clears_a_finished_turn(box, agent):
    """The agent's own commit does not clear it."""
    turn(agent, "a.txt")
    turn(agent, "a.txt", "Again.")
    as_person(box, "synapse-git undo claude-1 --last")
    assert (box.cwd / "a.txt").read_text() == "line of Done.\n" and unseen(box) == []
    turn(agent, "b.txt")
    assert unseen(box) == [("claude-1", [3])]
    as_person(box, "git add . && git commit -qm both")
    until(lambda: unseen(box) == [])

    other = shop.in_worktree(box, "search", "Add a search")
    other.write("search.py")
    other.run("git add . && git commit -qm search")
    other.event("Stop")
    assert unseen(box) == [("claude-2", [1])]
    as_person(box, "git merge -q search")
    assert unseen(box) == []


@pytest.mark.parametrize("before_push", ["true", "git commit -q --amend -m reworded"])
def test_a_push_clears_a_turn_that_the_agent_committed(box, agent, before_push):
    as_person(box, "git clone -q --bare . ../hosted.git && git remote add hosted ../hosted.git && git fetch -q hosted")
    agent.play_turn("write a", ["echo a >a.txt", "git add a.txt && git commit -qm a"])
    assert unseen(box) == [("claude-1", [1])]
    as_person(box, f"{before_push} && git push -q hosted main")
    until(lambda: unseen(box) == [])


def test_after_a_day_only_an_uncommitted_turn_is_still_listed(box, agent, monkeypatch):
    agent.play_turn("write a", ["echo a >a.txt", "git add a.txt && git commit -qm a"])
    turn(SimulatedAgent.started(box), "b.txt")
    now = time.time()
    with store_of(box.env, box.cwd) as store:
        for hours, agents in ((23, ["claude-1", "claude-2"]), (25, ["claude-2"])):
            with monkeypatch.context() as later:
                later.setattr(time, "time", lambda hours=hours: now + hours * 3600)
                found = unseen_turns.find(box.env, store, str(box.cwd / ".git"))
            assert [finished.turn.agent for finished in found] == agents


def test_a_question_is_listed_until_the_asking_agent_continues(box, agent):
    agent.event("UserPromptSubmit", prompt="work")
    agent.event("Notification", notification_type="idle_prompt")
    assert listed(box) == []
    call = agent.begin_command("make deploy")
    agent.event("Notification", notification_type="permission_prompt")
    agent.in_every_payload = {"agent_id": "in-the-background"}
    agent.write("other.txt")
    agent.in_every_payload = {}
    assert kinds(box) == [("question", "claude-1")]
    agent.end(call)
    assert listed(box) == []

    agent.event("Notification", notification_type="permission_prompt")
    box.stop_hub()
    assert "Nothing new" in as_person(box, "synapse-git seen")
    assert "claude-1  asks you" in as_person(box, "synapse-git status")
    agent.event("PostToolBatch")
    assert listed(box) == []


def test_a_guard_question_is_listed_once_and_logged_as_declined(box, agent):
    box.write("README.md", "# My shop\n")
    agent.event("UserPromptSubmit", prompt="clean up")
    agent.begin_command("git reset --hard")
    agent.event("Notification", notification_type="permission_prompt")
    assert [item["advice"] for item in listed(box)] == ["synapse-git allow"]
    agent.event("Stop")
    assert "claude-1 asked you, and was declined: " in as_person(box, "synapse-git log")


def test_seen_dismisses_current_errors_losses_and_failed_landings(box, agent):
    """Errors and losses that happen afterwards are listed again."""

    def lose(path):
        box.write(path, "call the bank about the fees\n")
        agent.run_script(f"rm {path}")

    box.done("git", "config", "synapse.land.test", "false")
    own_branch(box)
    as_person(box, "synapse-git land own")
    agent.event("UserPromptSubmit", prompt="work")
    lose("first.txt")
    agent.event("StopFailure", error="rate_limit")
    until(lambda: [kind for kind, _ in kinds(box)] == ["error", "loss", "failed_landing"])
    assert "3 need you" in as_person(box, "synapse-git statusline")

    as_person(box, "synapse-git seen")
    status = box.synapse("status", "--json").json()
    assert status["needs_you"] == status["warnings"] == listed(box) == []
    assert "first.txt" in as_person(box, "synapse-git recover")

    agent.event("UserPromptSubmit", prompt="again")
    lose("second.txt")
    agent.event("StopFailure", error="overloaded")
    assert listed(box)[0]["detail"] == "overloaded"
    agent.run("true")
    until(lambda: [item["text"] for item in listed(box)] == ["claude-1 took away your work in second.txt"])


def test_the_agents_answer_is_not_stored_if_show_task_is_off(box, agent):
    box.done("git", "config", "synapse.guard.showTask", "false")
    agent.event("UserPromptSubmit", prompt="work")
    agent.append("a.txt")
    agent.event("Stop", last_assistant_message="the password is swordfish")
    assert unseen(box) == [("claude-1", [1])]
    files = [path for path in box.home.parent.rglob("*") if path.is_file()]
    assert any(path.name == "history.db" for path in files)
    assert not [path for path in files if b"swordfish" in path.read_bytes()]


def test_each_new_item_notifies_once_also_across_a_restart(box):
    said = box.write("said", "", cwd=box.home)
    box.write("bin/notify-send", f'#!/bin/sh\necho "$3: $4" >>{said}\n', cwd=box.home).chmod(0o755)
    box.env["PATH"] = f"{box.home}/bin:{box.env['PATH']}"
    shop.create(box)
    box.done("git", "config", "synapse.notify", "true")
    first, second = SimulatedAgent.started(box), SimulatedAgent.started(box)
    turn(first, "a.txt", "All <done>")
    until(said.read_text)
    box.stop_hub()
    assert len(listed(box)) == 1
    second.event("Notification", notification_type="permission_prompt")
    turn(SimulatedAgent.started(box), "b.txt")
    until(lambda: "b.txt" in said.read_text() and "asks" in said.read_text())
    assert sorted(said.read_text().splitlines()) == [
        "shop: claude-1 finished turn 1 (a.txt): All &lt;done&gt;",
        "shop: claude-2 asks you in its own window",
        "shop: claude-3 finished turn 1 (b.txt): Done.",
    ]


def test_status_and_log_show_automatic_claims_and_checks_only_if_verbose(box, agent):
    turn(agent, "a.txt")
    for command in ("status", "log"):
        quiet, verbose = (as_person(box, f"synapse-git {command} {flag}") for flag in ("", "-v"))
        assert not any(words in quiet for words in ("held by", "claimed", "checked by"))
        assert "checked by" in verbose and ("held by claude-1: a.txt" in verbose or "claimed a.txt" in verbose)
    own_branch(box)
    box.done("git", "config", "synapse.land.test", f"synapse-git -C {box.cwd} status >{box.home}/during")
    as_person(box, "synapse-git land own")
    during = (box.home / "during").read_text()
    assert "synapse-git land own" in during and "landing:" not in during and "a command" not in during


def test_the_page_groups_by_repository_and_an_item_opens_its_diff(box, agent, chromium):
    agent.event("UserPromptSubmit", prompt="work")
    agent.event("Notification", notification_type="permission_prompt")
    blog = box.init("blog")
    box.done("synapse-git", "install", cwd=blog)
    turn(SimulatedAgent.started(box, blog), "feed.txt", "<b>Stuck</b>")
    with chromium.opened(link(box)) as page:
        page.wait_for("claude-2 finished turn 1 (feed.txt)")
        assert "“<b>Stuck</b>”" in page.text() and page.run("document.title").startswith("(2) ")
        assert page.run("[...document.querySelectorAll('.repository > h2')].map((h) => h.textContent)") == [
            "shop",
            "blog",
        ]
        page.run("document.querySelector('.item.finished button').click()")
        page.wait_for("diff claude-2 --new")
        page.wait_for("line of <b>Stuck</b>")
        as_person(box, "synapse-git seen --all")
        until(lambda: "finished turn" not in page.text() and "New to you" not in page.text())


def test_the_task_is_the_last_prompt_of_more_than_five_words():
    task = AgentTask().with_prompt("hi").with_prompt("yes, do that as well")
    assert (task.task, task.shown) == ("hi", "hi")
    task = task.with_prompt("now add coupons\nto the cart").with_prompt("go on")
    assert (task.task, task.shown) == ("hi", "now add coupons to the cart")


def test_seen_marks_never_decrease_and_unreadable_files_count_as_empty(box):
    """A file is unreadable if it is damaged or has a newer format. `status` mentions the newer format."""
    marks.SEEN.add(box.env, {"a": 5.0})
    marks.SEEN.add(box.env, {"a": 3.0, "b": 1.0})
    assert marks.SEEN.read(box.env) == {"a": 5.0, "b": 1.0}
    for content in ("{", json.dumps({"marks": [1]}), json.dumps({"format": 2, "marks": {"a": 1}})):
        box.write(marks.SEEN.path(box.env), content)
        assert marks.SEEN.read(box.env) == {}
    assert "has format 2" in box.synapse("status").out
