"""Turns that write in more than one repository."""

import pytest

from tests.simulated_agent.agent import SimulatedAgent


@pytest.fixture
def projects(box):
    roots = box.init("api"), box.init("web app")
    for root in roots:
        box.done("synapse-git", "install", cwd=root)
    box.cwd = roots[0]
    return roots


def take_turn(agent, prompt, *paths):
    agent.event("UserPromptSubmit", prompt=prompt)
    for path in paths:
        assert agent.write(str(path), f"{prompt}\n").ok
    agent.event("Stop", last_assistant_message=f"did {prompt}")


def listed(box, root, key="prompt"):
    return [turn[key] for turn in box.synapse("turns", "--json", cwd=root).json()["turns"]]


def new_answers(box, root):
    return [turn["answer"] for turn in box.synapse("diff", "--new", "--json", cwd=root).json()["turns"]]


def run_advice(box, result):
    """Run the command that ``result`` suggests for the other repository, and return its output."""
    (line,) = [line for line in result.err.splitlines() if "another repository" in line]
    return box.done("sh", "-c", line[line.index("synapse-git ") :])


def test_a_session_above_two_repositories_has_turns_only_where_it_writes(box, projects):
    api, web = projects
    agent = SimulatedAgent.started(box, api.parent)
    take_turn(agent, "first", api / "first")
    agent.event("UserPromptSubmit", prompt="look")
    assert agent.run("cd api && sh -c ls").ok
    take_turn(agent, "second", api / "second", web / "page")

    assert (listed(box, api), listed(box, web)) == (["first", "second"], ["second"])
    assert new_answers(box, api) == new_answers(box, web) == ["did second"]
    assert "b/page" in run_advice(box, box.synapse("diff", "--last"))
    assert "other_repositories" not in box.synapse("diff", "--turn", "1", "--json").json()
    take_turn(agent, "thanks")
    assert new_answers(box, web) == []


def test_a_turn_reaches_another_repository_after_a_restart_of_the_hub(box, projects):
    api, web = projects
    agent = SimulatedAgent.started(box, api)
    agent.event("UserPromptSubmit", prompt="both")
    assert agent.write("first").ok
    box.stop_hub()
    box.done("synapse-git", "status")
    assert agent.run("echo text >'../web app/page'").ok
    agent.event("Stop")
    (other,) = box.synapse("diff", "--last", "--json", cwd=web).json()["other_repositories"]
    assert (other["worktree"], other["turn"]) == (str(api), 1)


@pytest.mark.parametrize("private", [0, 1], ids=["where it stands", "where it writes"])
def test_either_repository_can_keep_prompts_and_answers_off_the_record(box, projects, private):
    api, web = projects
    box.done("git", "config", "synapse.guard.showTask", "false", cwd=projects[private])
    take_turn(SimulatedAgent.started(box, api), "secret", web / "page")
    box.done("git", "config", "synapse.guard.showTask", "true", cwd=projects[private])
    assert listed(box, web) == new_answers(box, web) == [""]


def test_undo_prints_the_command_for_the_same_turns_in_the_other_repository(box, projects):
    api, web = projects
    agent = SimulatedAgent.started(box, api)
    take_turn(agent, "first", web / "kept")
    take_turn(agent, "second", api / "route")
    take_turn(agent, "third", web / "page")
    run_advice(box, box.synapse("undo", "--last", "--dry-run"))
    assert (web / "page").exists()
    run_advice(box, box.synapse("undo", "--since", "2"))
    assert box.done("git", "status", "-s") == ""
    assert box.done("git", "status", "-s", cwd=web) == "?? kept\n"


def test_a_script_a_reset_or_a_commit_begins_the_turn_in_another_repository(box, projects):
    api, _ = projects
    agent = SimulatedAgent.started(box, api.parent)
    take_turn(agent, "write", api / "src/b.py")
    agent.event("UserPromptSubmit", prompt="script")
    assert agent.run("""cd api && python3 -c "open('src/a.py', 'w').write('other')" """).ok
    agent.event("UserPromptSubmit", prompt="reset")
    assert "earlier turns" in agent.run("git -C api restore src/b.py").told
    agent.event("UserPromptSubmit", prompt="save")
    assert agent.run("git -C api commit -qam work").ok
    agent.event("Stop")
    assert listed(box, api, "commits") == [[], [], [], box.done("git", "rev-parse", "HEAD").split()]
