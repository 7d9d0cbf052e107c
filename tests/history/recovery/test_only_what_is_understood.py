"""`recover` merges only what it understands, follows a rename, and offers the saved version beside the present one."""

import sqlite3
from contextlib import closing

import pytest

from synapse_git.history.recovery import env_files
from tests.changes.recorded import Recorded, numbered
from tests.simulated_agent.agent import SimulatedAgent


@pytest.mark.parametrize(
    ("settings", "template", "expected"),
    [
        (b"A=mine", b"A=x\nB=y\n", b"A=mine\nB=y\n"),
        (b"\xef\xbb\xbfA = mine\r\n", b"export  A=x\r\n", b"\xef\xbb\xbfA = mine\r\n"),
        (b'KEY="one\nB=two" # pem\n', b"KEY=\nB='x\ny'\n", b"KEY=\"one\nB=two\" # pem\nB='x\ny'\n"),
        (b"A=it's\n", b"# the host\nA=x\n", b"A=it's\n# the host\n"),
        (b"password: mine\n", b"password: x\n", None),
        (b"A=mine\n", b"A=x\n[other]\nB=y\n", None),
        (b"A=mine\n", b"B=x\\\nA=y\n", None),
        (b'A="open\n', b"A=x\n", None),
        (b"A=mine\n", b"source defaults.sh\n", None),
    ],
)
def test_only_files_of_key_value_lines_are_merged_over_a_template(settings, template, expected):
    assert env_files.over_template(settings, template) == expected


@pytest.mark.parametrize("name", ["env.yaml", "config.yaml"])
def test_settings_in_another_format_are_restored_to_an_ignored_copy(box, name):
    template, mine = "host: localhost\nport: 80\nuser: a\npassword: changeme\n", "password: s3cret\nport: 80\nuser: a\n"
    repo = Recorded(box, {"example.yaml": template, ".gitignore": f"/{name}\n"})
    repo.write("you", name, mine)
    (repo.root / name).chmod(0o600)
    repo.run("ana", f"cp example.yaml {name}")
    box.write(f"{name}.recovered-1", "in the way")
    refused = box.synapse("recover", name)
    assert (refused.code, repo.read(name)) == (4, template)
    (offer,) = [line.partition(": ")[2] for line in refused.err.splitlines() if "--beside" in line]
    for _ in range(2):
        assert f"{name}.recovered-2 is {name} as it was" in box.done("sh", "-c", offer)
    assert (repo.read(name), repo.read(f"{name}.recovered-2"), repo.status()) == (template, mine, [])
    assert [row["path"] for row in box.synapse("recover", "--json").json()["lost"]] == [name]


def test_beside_restores_a_database_together_with_its_log(box):
    repo = Recorded(box, {".gitignore": "dev.db*\n"})
    with closing(sqlite3.connect(repo.root / "dev.db", isolation_level=None)) as database:
        database.executescript("PRAGMA journal_mode = WAL; CREATE TABLE t (n); INSERT INTO t VALUES (7)")
        repo.record("you")
        repo.run("ana", "rm dev.db*")
    repo.synapse("recover", "dev.db", "--beside")
    with closing(sqlite3.connect(repo.root / "dev.db.recovered-1")) as copy:
        assert copy.execute("SELECT n FROM t").fetchall() == [(7,)]


COMMIT = "git commit -qam step"
REWRITE = "seq -f 'other %g' 200 >>new"
RENAMES = {
    "came with the loss": f"git mv old new; {COMMIT}",
    "twice": f"git mv old between; {COMMIT}; git mv between new; {COMMIT}",
    "hidden by later commits": f"git mv old new; {COMMIT}; {REWRITE}; {COMMIT}",
}


def with_branch(box, script):
    repo = Recorded(box, {"old": numbered()})
    repo.run("you", f"git switch -qc theirs; {script}; git switch -q -")
    repo.edit("ana", "old", "line 5\n", "mine\n")
    return repo


@pytest.mark.parametrize("name", [*RENAMES, "not committed"])
def test_lost_lines_follow_a_rename_and_keep_their_writer(box, name):
    repo = with_branch(box, RENAMES.get(name, "true"))
    repo.run("bob", "git reset -q --hard theirs")
    if name == "not committed":
        repo.run("bob", "mv old new")
    present = repo.read("new")
    assert "it was renamed from old" in repo.synapse("recover", "old")
    assert repo.read("new") == present.replace("line 5\n", "mine\n") and not (repo.root / "old").exists()
    assert "-line 5\n+mine" in repo.synapse("diff", "ana") or name == "not committed"
    assert "+mine" in repo.synapse("diff", "ana")
    assert box.synapse("recover", "--json").json()["lost"] == []


def test_recover_names_a_renamed_file_that_it_cannot_merge(box):
    repo = with_branch(box, f"git mv old new; sed -i.bak 's/^line 5$/theirs/' new; rm new.bak; {COMMIT}")
    repo.run("bob", "git reset -q --hard theirs")
    refused = box.synapse("recover", "old")
    assert (refused.code, "renamed to new" in refused.err, repo.status()) == (4, True, [])
    repo.synapse("recover", "old", "--beside")
    assert "mine" in repo.read("new.recovered-1")


def test_recover_names_each_new_file_that_resembles_the_lost_one(box):
    repo = with_branch(box, "true")
    repo.run("bob", "for name in one two; do git show HEAD:old >$name; echo $name >>$name; done; rm old")
    said = repo.synapse("recover", "old")
    assert "one is new and looks like it" in said and "two is new and looks like it" in said


def test_recover_names_but_does_not_change_a_merely_similar_file(box):
    repo = with_branch(box, "true")
    repo.run("bob", "git show HEAD:old >other; echo more >>other; rm old")
    before = repo.read("other")
    assert "other is new and looks like it" in repo.synapse("recover", "old")
    assert ("mine" in repo.read("old"), repo.read("other")) == (True, before)


def test_an_agent_is_never_advised_to_use_force(box):
    box.cwd = box.init()
    box.done("synapse-git", "install")
    box.done("synapse-git", "agents", "install", "claude", "--user")
    box.write("notes.txt", "call the bank\nbuy milk\n")
    agent = SimulatedAgent.started(box)
    agent.run_script("echo junk >notes.txt")
    notice = agent.heard()
    refusal = agent.run("synapse-git recover notes.txt", check=False).result.text
    assert "--beside" in refusal and "--force" not in notice + refusal
    agent.run(notice.rpartition("beside it: ")[2].strip())
    assert (box.cwd / "notes.txt.recovered-1").read_text() == "call the bank\nbuy milk\n"
    assert (box.cwd / "notes.txt").read_text() == "junk\n"


def test_recovering_a_move_undone_by_a_reset_mentions_the_old_name(box):
    repo = Recorded(box, {"old": numbered(), "unrelated": "other text\n"})
    repo.run("you", "mv old new; rm unrelated; git add -A")
    repo.run("ana", "git reset -q --hard")
    said = repo.synapse("recover", "new")
    assert "old looks like it" in said and "unrelated" not in said
    assert repo.read("new") == repo.read("old")


def test_a_loss_that_cannot_be_merged_does_not_hide_an_earlier_one(box):
    repo = Recorded(box, {"f": "committed\n"})
    for work in ("first = try(1)\n", "second(attempt)\n"):
        repo.write("you", "f", work)
        repo.run("ana", "git checkout -q .")
    repo.write("you", "f", "something else\n")
    assert "run this again" in repo.synapse("recover", "f", "--beside")
    for _ in range(2):
        assert "run this again" not in repo.synapse("recover", "f", "--beside")
    copies = {file.name: file.read_text() for file in repo.root.glob("f.*")}
    assert copies == {"f.recovered-1": "second(attempt)\n", "f.recovered-2": "first = try(1)\n"}


@pytest.mark.parametrize(
    "discards",
    [
        ["git clean -fdq", "git reset -q --hard"],
        ["git reset -q --hard", "sleep 2.1", "git clean -fdq"],
        ["git add -A", "git reset -q --hard"],
    ],
    ids=["new name first", "old name first", "at once"],
)
def test_the_old_name_is_mentioned_in_any_order_of_discards(box, discards):
    repo = Recorded(box, {"old": numbered(), "twin": numbered()})
    repo.run("ana", "echo more >>twin; git commit -qam more")
    repo.run("you", "git mv old new; git reset -q; seq 1000 1100 | sed 's/^/added line /' >>new")
    for discard in discards:
        repo.run("ana", discard)
    said = repo.synapse("recover", "new")
    assert "old looks like it" in said and "twin" not in said


def test_a_renamed_file_is_mentioned_although_a_clean_filter_hides_its_lines(box):
    repo = Recorded(box, {"unrelated": "other text\n"})
    repo.run("you", "git config filter.sum.clean cksum; echo '* filter=sum' >.git/info/attributes")
    repo.write("you", "old", numbered())
    repo.run("you", "git add old; git commit -qm old")
    repo.edit("you", "old", "line 5\n", "mine\n")
    repo.run("ana", "sed 's/^mine$/theirs/' old >new; rm old")
    assert "new is new and looks like it" in repo.synapse("recover", "old")


def test_a_file_that_was_never_deleted_is_not_suggested_as_the_old_name(box):
    repo = Recorded(box, {"f": numbered()})
    repo.run("ana", "echo 'import something' >package; git add package; git commit -qm package")
    repo.run("you", "cat package f >first; cp first second")
    repo.run("ana", "git clean -fdq")
    assert "looks like" not in repo.synapse("recover", "first") + repo.synapse("recover", "second")
