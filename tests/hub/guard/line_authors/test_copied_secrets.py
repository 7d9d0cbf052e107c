"""Tests that an agent's commit needs approval for a secret that it has copied, but not for one that it has made up."""

import base64
import hashlib
import random

import pytest

# The keys are built from parts, so that no scanner finds one in this file.
KEY = "8402175fadc93017" + "bbe46290cafd7751"
LIVE = "ghp_" + "4fQ7zL2mX9cV5bN8rT1yW6dK3aS0eH7uJ2pG"
NAMED, BARE = f'API_KEY = "{KEY}"\n', f'shop = Shop("{KEY}")\n'
COMMIT = "git add src && git commit -qm work"


def private_key(seed):
    """Return a key in OpenSSH's form, in which all keys have the same first line."""
    body = [base64.b64encode(random.Random(number).randbytes(48)).decode() for number in (0, seed)]
    return "\n".join(["-----BEGIN OPENSSH " + "PRIVATE KEY-----", *body, "-----END OPENSSH " + "PRIVATE KEY-----\n"])


@pytest.fixture
def agent(box, claude):
    box.write(".git/info/exclude", ".env\nprivate/\n*.log\n")
    agent = claude("writer")
    agent.event("UserPromptSubmit", prompt="add a client")
    return agent


def save(box, path, text):
    """Let the user save a file, and wait until the history has it."""
    box.write(path, text)
    box.done("synapse-git", "diff", "--stat")


def commit_as_user(box, path, text):
    box.write(path, text)
    box.done("git", "add", path)
    box.done("git", "commit", "-qm", path)


def is_asked(agent, command=COMMIT):
    """Return true if the user is asked about a secret. Otherwise the command must succeed."""
    outcome = agent.run(command, check=False)
    asked = "looks like a secret" in outcome.text
    assert outcome.ok != asked and KEY not in outcome.text and LIVE not in outcome.text, outcome.text
    return asked


@pytest.mark.parametrize("text", [f'login("{LIVE}")\n', private_key(1)], ids=["token", "private key"])
def test_a_secret_that_is_real_by_form_needs_approval(agent, text):
    agent.write("src/new.txt", text)
    assert is_asked(agent)
    assert agent.run(COMMIT, yes=True).confirmed


@pytest.mark.parametrize("encode", [r"\"$text\" | iconv -t utf-16", r"\"\\0$text\""], ids=["UTF-16", "binary"])
def test_a_live_token_is_found_in_any_kind_of_file(agent, encode):
    agent.run(f'text={LIVE}; eval "printf {encode}" > src/new.dat')
    assert is_asked(agent)


@pytest.mark.parametrize(
    ("prompt", "text"), [(f"Our API key is {KEY}.", BARE), (f"Use {KEY}, thanks", NAMED)], ids=["named", "bare"]
)
def test_a_key_from_an_ended_sessions_prompt_needs_approval(agent, claude, prompt, text):
    agent.event("UserPromptSubmit", prompt=prompt)
    agent.end_session()
    successor = claude("successor")
    successor.write("src/new.py", text)
    assert is_asked(successor)


def test_a_prompts_password_is_found_inside_a_connection_string(agent):
    agent.event("UserPromptSubmit", prompt="the password is Wx7!kd92Lq")
    agent.write("src/db.ini", "dsn=user=shop;pw=Wx7!kd92Lq;\n")
    assert is_asked(agent)


def test_a_commit_id_from_a_prompt_needs_no_approval(agent):
    agent.event("UserPromptSubmit", prompt=f"Pin it to {KEY}")
    agent.write("src/new.py", f'PINNED = "{KEY}"\n')
    assert not is_asked(agent)


def test_only_a_keyed_hash_of_a_prompts_secret_is_stored(box, agent):
    agent.event("UserPromptSubmit", prompt=f"API_KEY={KEY}")
    stored = b"".join(path.read_bytes() for path in box.state.rglob("*") if path.is_file())
    assert KEY.encode() not in stored and hashlib.sha256(KEY.encode()).hexdigest()[:16].encode() not in stored
    assert (box.state / "tasks/%secrets.json").stat().st_mode & 0o077 == 0


@pytest.mark.parametrize(
    ("source", "content", "text", "expected"),
    [
        (".env", f"API_KEY={KEY}\n", BARE, True),
        (".env", f"SHOP={KEY}\n", NAMED, True),
        ("private/notes.txt", f"{KEY}\n", NAMED, True),
        ("secrets.yml", f"api_key: {KEY}\n", BARE, True),
        ("draft.py", NAMED, BARE, True),
        ("tests.log", f"failed with {NAMED}", NAMED, False),
        (".env", f"API_KEY={KEY[::-1]}\n", NAMED, False),
    ],
)
def test_a_key_from_a_file_of_the_user(box, agent, source, content, text, expected):
    save(box, source, content)
    agent.write("src/new.py", text)
    assert is_asked(agent) == expected


@pytest.mark.parametrize("source", [".env", "draft.py"])
def test_a_key_is_remembered_after_its_file_is_deleted(box, agent, source):
    save(box, source, NAMED)
    agent.write("src/new.py", NAMED)
    agent.run(f"rm {source}", yes=True)
    assert is_asked(agent)


def test_a_key_from_another_worktree_needs_approval(box, repo, agent, claude):
    save(box, ".env", NAMED)
    box.done("git", "worktree", "add", "-q", "../linked")
    other = claude("other", cwd=repo.parent / "linked")
    other.write("src/new.py", NAMED)
    assert is_asked(other)


def test_a_key_pasted_during_a_script_needs_approval(box, agent):
    agent.write("src/new.py", 'API_KEY = "fill me in"\n')
    box.write("../edit.py", "pass\n")
    with agent.calling("Bash", command="python3 ../edit.py"):
        box.write("src/new.py", NAMED)
    assert is_asked(agent)


def test_a_token_that_a_script_has_made_up_needs_no_approval(agent):
    agent.run(f"python3 - <<'END'\nopen('src/a.py', 'a').write({NAMED!r})\nEND")
    assert not is_asked(agent)


@pytest.mark.parametrize(
    ("path", "expected"),
    [
        ("src/.env", True),
        ("src/.env.test", False),
        ("src/secrets/.gitkeep", False),
        ("src/credentials/Form.vue", False),
        ("src/.github/workflows/scan-secrets.yml", False),
    ],
)
def test_a_new_file_of_the_agent_counts_by_its_name(agent, path, expected):
    agent.write(path, "DEBUG=1\n")
    assert is_asked(agent, "git add -f src && git commit -qm work") == expected


def test_a_new_secret_in_a_tracked_secret_file_needs_approval(box, agent):
    commit_as_user(box, "src/secrets.yml", "region: eu\n")
    agent.append("src/secrets.yml", "zone: b")
    assert not is_asked(agent)
    agent.append("src/secrets.yml", f"api_key: {KEY}")
    assert is_asked(agent)


def test_secrets_that_head_has_anywhere_need_no_approval(box, agent):
    commit_as_user(box, "fixtures.txt", LIVE + "\n" + private_key(1))
    agent.write("src/new.txt", f"{private_key(1)}token {LIVE}\n")
    assert not is_asked(agent)
    agent.write("src/new.txt", private_key(2))
    assert is_asked(agent)


def test_moving_a_committed_key_file_needs_no_approval(box, agent):
    commit_as_user(box, "server.p12", "\0binary")
    agent.run("mv server.p12 src/")
    assert not is_asked(agent, "git add -A && git commit -qm move")


@pytest.mark.parametrize(
    "command",
    [
        "git merge -q --no-ff --no-commit side",
        "git merge -q --squash side",
        "git cherry-pick -n side~ side",
        "git checkout side -- src",
    ],
)
def test_secrets_that_git_brings_need_no_approval(box, agent, command):
    box.done("git", "switch", "-qc", "side")
    commit_as_user(box, "src/token.py", f'login("{LIVE}")\n')
    commit_as_user(box, "src/server.pem", private_key(1))
    box.done("git", "switch", "-q", "-")
    agent.run(command)
    agent.append("src/token.py", "logout()")
    assert not is_asked(agent)


@pytest.mark.parametrize("command", ["git rebase -q @{-1}", "git merge -q --squash @{-1} && git commit -qm squash"])
def test_one_git_command_line_that_copies_commits_needs_no_approval(box, agent, command):
    box.done("git", "branch", "side")
    commit_as_user(box, "src/token.py", f'login("{LIVE}")\n')
    agent.run("git switch -q side")
    commit_as_user(box, "src/server.pem", private_key(1))
    assert not is_asked(agent, command)


def test_leaving_out_corrections_is_not_advised_for_the_agents_line(box, agent):
    save(box, ".env", NAMED)
    agent.write("src/new.py", NAMED)
    assert "--no-corrections" not in agent.run(COMMIT, check=False).text


def test_an_advised_commit_of_the_users_lines_does_not_say_no_corrections(box, agent):
    save(box, "src/new.py", NAMED)
    agent.edit("src/new.py", "API_KEY =", "SHOP_KEY =")
    agent.edit("src/new.py", '"\n', '".strip()\n')
    agent.event("Stop")
    refused = box.synapse("commit", "-m", "rename", "--of", agent.name, "--no-corrections")
    assert "--of you" in refused.err and "--no-corrections" not in refused.err


def test_the_same_commit_needs_no_approval_once_the_secret_is_removed(box, agent):
    save(box, ".env", NAMED)
    agent.write("src/new.py", NAMED)
    assert is_asked(agent)
    agent.write("src/new.py", 'API_KEY = os.environ["API_KEY"]\n')
    assert not is_asked(agent)


def test_the_same_commit_needs_no_approval_once_the_secret_file_is_deleted(agent):
    agent.write("src/new.py", "pass\n")
    agent.write("src/.env.bak", NAMED)
    assert is_asked(agent)
    agent.run("rm src/.env.bak")
    assert not is_asked(agent)


def test_an_override_does_not_replace_the_approval(box, agent):
    save(box, ".env", NAMED)
    agent.write("src/new.py", NAMED)
    command = "git add src && SYNAPSE_OVERRIDE=urgent git commit -qm work"
    assert is_asked(agent, command)
    assert agent.run(command, yes=True).confirmed


@pytest.mark.parametrize(
    ("line", "is_secret"),
    [
        (f"SHOP_SK={KEY}", True),
        ("DATABASE_PASSWORD=correcthorsebattery", True),
        ("JWT_SECRET=supersecretkey", False),
        ("NODE_ENV=preproduction", False),
        ('SMTP_PASSWORD="qwzr tkpl mnvb xsad"', True),
        ("password: my old cat # mail", True),
        ("DB_PASS=devonshire", True),
        ("DB_PASSWORD=postgres", False),
        ("TOKEN_LIFETIME=86400000", False),
    ],
)
def test_a_template_that_is_copied_from_env_needs_approval_for_its_secrets(box, agent, line, is_secret):
    save(box, ".env", f"PORT=3000\n{line}\n")
    agent.run("cp .env src/.env.example")
    assert is_asked(agent) == is_secret


def test_a_copied_key_is_found_at_the_end_of_a_file_among_many(box, agent):
    agent.event("UserPromptSubmit", prompt=f"Our API key is {KEY}.")
    agent.run("mkdir src/many && for n in $(seq 200); do echo $n >src/many/$n; done")
    agent.write("src/new.py", "".join(f"line_{number} = {number}\n" for number in range(2500)) + NAMED)
    assert is_asked(agent)


@pytest.mark.parametrize(
    ("prompt", "text", "expected"),
    [
        ("Use SMTP_PASSWORD=qvhzkwmtrbxlnjfd", "# logs in with qvhzkwmtrbxlnjfd\n", True),
        ("Use SMTP_PASSWORD=qwzr tkpl mnvb xsad for it", 'login("ana", "qwzr tkpl mnvb xsad")\n', True),
        ("Its password: sunshine", 'login("ana", "sunshine")\n', True),
        ("Fix the reset password: currently it fails", "# This is currently slow.\n", False),
    ],
)
def test_any_password_that_a_prompt_assigns_needs_approval(agent, prompt, text, expected):
    agent.event("UserPromptSubmit", prompt=prompt)
    agent.write("src/new.py", text)
    assert is_asked(agent) == expected


def test_a_password_from_an_ignored_file_of_any_name_needs_approval(box, agent):
    save(box, "private/mail.ini", "password = my old cat\n")
    agent.run("cp private/mail.ini src/")
    assert is_asked(agent)


def test_a_label_that_the_user_has_written_is_no_password(box, agent):
    save(box, "de.json", '{"password": "Kennwort"}\n')
    agent.write("src/new.py", 'password = "Kennwort"\n')
    assert not is_asked(agent)


@pytest.mark.parametrize(
    "command",
    [
        f"git commit -qam work -m 'Tested with {KEY}'",
        f"git commit -q --amend -m 'Tested with {LIVE}'",
        f"echo 'Tested with {KEY}' | git commit -qaF -",
        f"GIT_EDITOR='echo Tested with {KEY} >' git commit -qa",
        f"synapse-git commit -m 'Tested with {KEY}'",
    ],
    ids=["-m", "amend", "pipe", "editor", "ours"],
)
def test_a_secret_in_the_message_needs_approval_once(box, agent, command):
    agent.run("git commit -q --allow-empty -m start")
    save(box, ".env", NAMED)
    if "--amend" in command:
        command += " --allow-empty"
    else:
        agent.append("src/a.py")
    assert is_asked(agent, command)
    assert "Tested" not in box.done("git", "log")
    assert agent.run(command, yes=True).confirmed
    assert not is_asked(agent, "git commit -q --amend --allow-empty --no-edit")


def test_a_commit_passes_with_a_message_that_leaves_the_secret_out(box, agent):
    save(box, ".env", NAMED)
    agent.append("src/a.py")
    refused = agent.run(f"git commit -qam 'Use {KEY}'", check=False)
    assert "its message" in refused.text and "leaves the secret out" in refused.text
    assert not is_asked(agent, f"git commit -qam 'Revert {KEY[::-1]}'")


@pytest.mark.parametrize("copier", ["agent", "user"])
def test_a_made_up_password_needs_no_approval_after_it_is_copied_to_env(box, agent, copier):
    line = "DATABASE_URL=postgres://app:devpass123@localhost/app\n"
    save(box, ".env", "PORT=3000\n")
    agent.write("src/.env.example", line)
    if copier == "agent":
        agent.run("cat src/.env.example >>.env")
    else:
        save(box, ".env", line)
    assert not is_asked(agent)


def test_a_key_stays_a_copy_if_its_source_is_written_again(box, agent):
    save(box, ".env", NAMED)
    agent.write("src/new.py", NAMED)
    agent.append(".env", "PORT=3000")
    assert is_asked(agent)


def test_a_key_that_one_call_writes_to_env_and_a_template_needs_approval(agent):
    agent.run(f"echo API_KEY={KEY} | tee src/.env.example .env")
    assert is_asked(agent)


@pytest.mark.parametrize(
    ("command", "expected"),
    [
        ("echo save-exact=true >src/.npmrc", False),
        ("echo 'password: my old cat' >src/secrets.yml", True),
        (f"echo {KEY} >src/master.key", True),
        ("cp .env src/.env.bak", True),
    ],
)
def test_an_agents_file_with_a_secrets_name_is_judged_by_its_lines(box, agent, command, expected):
    save(box, ".env", "PIN=4711\n")
    agent.run(command)
    assert is_asked(agent) == expected
