"""Tests that an agent's commit needs approval for a secret that the user has written, but not for other edits."""

import pytest

KEY = "shopkey_" + "4fQ7zL2mX9cV5bN8rT1yW6dK3"
CLIENT = 'RETRIES = 3\nAPI_KEY = "fill me in"\n'
ASKED = "looks like a secret"


@pytest.fixture
def agent(claude):
    """An agent that has written a client with a placeholder in its last turn."""
    agent = claude("writer")
    agent.event("UserPromptSubmit", prompt="add a client")
    agent.write("client.py", CLIENT)
    agent.event("Stop")
    return agent


def save(box, agent, path, text):
    """Let the user save a file, and then prompt the agent."""
    box.write(path, text)
    box.done("synapse-git", "diff", "--stat")
    agent.event("UserPromptSubmit", prompt="commit")


def history(box):
    return box.run("git", "log", "--all", "-p").out


@pytest.mark.parametrize(
    "command",
    [
        "git add client.py && git commit -qm client",
        "git add -A && git commit -qm client --no-verify",
        "git add client.py && git commit -q --amend --no-edit",
        "synapse-git commit -m client",
        "sh ../commit.sh",
    ],
)
def test_a_pasted_key_is_committed_only_with_approval(box, agent, command):
    box.write("../commit.sh", "git add client.py && git commit -qm client")
    save(box, agent, "client.py", CLIENT.replace("fill me in", KEY))
    refused = agent.run(command, check=False)
    assert ASKED in refused.text and "client.py:2" in refused.text and KEY not in refused.text
    assert KEY not in history(box)
    assert agent.run(command, yes=True).confirmed
    assert KEY in history(box)


@pytest.mark.parametrize("command", ["synapse-git commit -m client", "git add client.py && git commit -m client"])
def test_the_advised_commit_has_the_agents_placeholder(box, agent, command):
    save(box, agent, "client.py", CLIENT.replace("fill me in", KEY))
    refused = agent.run(command, check=False)
    (advice,) = [line.partition(":  ")[2] for line in refused.text.splitlines() if "--no-corrections" in line]
    agent.run(advice)
    assert box.run("git", "show", "HEAD:client.py").out == CLIENT
    assert KEY in (box.cwd / "client.py").read_text()


def test_a_key_stays_the_users_if_the_agent_rewrites_its_line(box, agent):
    save(box, agent, "client.py", CLIENT.replace("fill me in", KEY))
    agent.edit("client.py", "API_KEY", "SHOP_API_KEY")
    assert ASKED in agent.run("git add client.py && git commit -qm client", check=False).text
    assert KEY not in history(box)


def test_a_corrected_word_needs_no_approval(box, agent):
    save(box, agent, "client.py", CLIENT.replace("3", "5"))
    agent.run("git add client.py && git commit -qm client")
    assert "RETRIES = 5" in history(box)


def test_the_agents_own_test_token_needs_no_approval(box, agent):
    agent.edit("client.py", "fill me in", KEY)
    save(box, agent, "client.py", CLIENT.replace("fill me in", KEY).replace("= 3", "= 5"))
    agent.run("git add client.py && git commit -qm client")
    assert "RETRIES = 5" in history(box)


def test_a_key_that_is_already_committed_needs_no_approval(box, agent):
    box.write("old.py", f'KEY = "{KEY}"\n')
    box.done("git", "add", "old.py")
    box.done("git", "commit", "-qm", "old")
    save(box, agent, "old.py", f'KEY = "{KEY}"  # for tests\n')
    agent.run("git commit -qm comment old.py")
    assert "for tests" in history(box)


@pytest.mark.parametrize(
    ("path", "text", "is_asked"),
    [
        (".env", "PASSWORD=glacier\n", True),
        ("deploy/Server.KEY", "\0binary", True),
        ("notes.txt", f"the key\r\nis {KEY}\r\n", True),
        (".env.example", "PASSWORD=\n", False),
        ("credentials.py", "NAMES = []\n", False),
    ],
)
def test_a_new_file_of_the_user_that_the_agent_names(box, agent, path, text, is_asked):
    save(box, agent, path, text)
    outcome = agent.run(f"git add {path} && git commit -qm add", check=False)
    assert (ASKED in outcome.question, outcome.ok) == (is_asked, not is_asked)


def test_an_ignored_file_that_is_added_by_force_needs_approval(box, agent):
    box.write(".git/info/exclude", ".env\n")
    save(box, agent, ".env", "PASSWORD=glacier\n")
    assert ASKED in agent.run("git add -f .env && git commit -qm add", check=False).text
    assert "glacier" not in history(box)


def test_the_user_commits_a_key_without_a_question(box, agent):
    save(box, agent, "client.py", CLIENT.replace("fill me in", KEY))
    box.done("git", "add", "client.py")
    box.done("git", "commit", "-qm", "client")
    assert KEY in history(box)
