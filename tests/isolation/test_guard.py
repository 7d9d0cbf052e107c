"""The guard judges a command under `alone` as running in the private copy, not in the original checkout."""

import pytest

from tests.simulated_agent.agent import SimulatedAgent

IN_THE_COPY = [
    "synapse-git alone -- rm src/b.py",
    "synapse-git alone --clean git reset --hard",
    "git synapse alone -- sh -c 'cd src && rm $PWD/*; git stash -u; git checkout -b x; git commit -am x'",
    "synapse-git -C src alone --of you -- sh -c 'echo >b.py; git clean -fdx; rm -rf ../.git'",
    "synapse-git alone -- sh -c 'git ls-files | xargs rm'",
]
IN_THE_ORIGINAL = [
    "synapse-git alone rm {root}/src/b.py",
    "synapse-git --json alone --of=you -- env A=1 git -C {root} reset --hard",
    "git -C src synapse alone -- sh -c 'cd ../docs && test -e r.md && rm {root}/src/b.py'",
    "python -m synapse_git alone -- sh -c 'cd {root}; git checkout .'",
    "synapse-git alone -- cp src/a.py {root}/src/b.py",
    "synapse-git alone -- true >src/b.py",
    "synapse-git alone -- cd /tmp; rm src/b.py",
    "synapse-git alone -- true && rm src/b.py",
]


@pytest.fixture
def one(box, repo):
    """The agent claude-1. A second agent, claude-2, has uncommitted work in src/b.py."""
    box.done("synapse-git", "agents", "install", "claude")
    first = SimulatedAgent(box, repo, "s1")
    first.write("src/a.py")
    SimulatedAgent(box, repo, "s2").write("src/b.py")
    return first


def test_only_commands_that_change_the_original_checkout_are_refused(one, repo):
    assert [line for line in IN_THE_COPY if one.dry_run(line).reason] == []
    assert [line for line in IN_THE_ORIGINAL if not one.dry_run(line.format(root=repo)).refusal] == []


def test_a_save_during_alone_belongs_to_the_user_unless_the_command_names_the_file(one, box):
    one.call("Bash", {"command": "synapse-git alone -- ./generate"}, lambda: box.write("docs/r.md", "by hand\n"))
    assert "+by hand" in box.done("synapse-git", "diff", "you")

    script = f"synapse-git alone -- python3 <<PY\nopen('{box.cwd}/src/c.py', 'w').write('escaped')\nPY"
    one.call("Bash", {"command": script}, lambda: box.write("src/c.py", "escaped"))
    assert "+escaped" in box.done("synapse-git", "diff", "claude-1")
