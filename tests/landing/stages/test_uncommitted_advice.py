"""What `land` advises when uncommitted files stop it."""

from tests.simulated_agent.agent import SimulatedAgent


def test_the_printed_command_ignores_exactly_the_untracked_files(project):
    one = project.branch("one")
    names = ["my plan.md", "[a]*.md", "#notes ", "it's\nlong"]
    for name in names:
        (one / name).write_text("plan\n")
    fix = project.outcome("one")["fix"]
    assert "commit" not in fix.lower()
    project.box.done("bash", "-c", fix.partition("land again: ")[2])
    assert project.outcome("one")["status"] == "landed"
    assert project.files() == {"one.txt"} and all((one / name).exists() for name in names)
    (one / "a.md").touch()
    assert project.status(one) == "## one\n?? a.md"


def test_only_tracked_files_and_those_of_agents_are_offered_for_a_commit(project):
    project.sh("synapse-git install; synapse-git agents install claude --user")
    one = project.branch("one")
    project.sh("echo plan >plan.md; git rm -q one.txt", one)
    agent = SimulatedAgent.started(project.box, one)
    agent.write("new.py")
    agent.end_session()
    ignoring, new, tracked = project.outcome("one")["fix"].splitlines()
    assert "/new.py /plan.md" in ignoring
    assert new.endswith("of these: new.py")
    assert "Commit or remove the changes in one.txt, then" in tracked


def test_the_advice_is_to_move_an_untracked_file_in_the_way(project):
    project.branch("one")
    project.sh("echo mine >one.txt")
    assert project.outcome("one")["fix"].endswith("Move one.txt away, then land again")
