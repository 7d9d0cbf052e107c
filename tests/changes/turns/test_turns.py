"""`turns`, `diff --turn`, and the undo of turns."""

import json
import time

import pytest
from msgspec.structs import replace

from synapse_git.history.recording import handover
from synapse_git.history.storage import turns, upkeep
from tests.changes.recorded import Recorded, numbered
from tests.history.in_process import store_of
from tests.simulated_agent.agent import SimulatedAgent


@pytest.fixture
def repo(box):
    """A repository with three turns of ana in the file `a`. The user has edited that file during the second."""
    repo = Recorded(box, {"a": numbered(), ".gitignore": ".env\n"})
    repo.begin_turn("ana", prompt="Add a cart")
    repo.edit("ana", "a", "line 2\n", "cart\n")
    repo.begin_turn("ana", prompt="Add a search")
    repo.edit("ana", "a", "line 5\n", "search\n")
    repo.edit("you", "a", "line 7\n", "by hand\n")
    repo.edit("ana", "a", "line 9\n", "line 9\nindex\n")
    repo.write("ana", "new", "new\n")
    repo.begin_turn("ana", prompt="Write it up")
    repo.edit("ana", "a", "line 11\n", "docs\n")
    return repo


SECOND_TURN = ["-line 5", "+search", "+index", "+new"]


def changed_lines(patch):
    return [line for line in patch.splitlines() if line[0] in "+-" and line[:3] not in ("+++", "---")]


def shown(repo, *options):
    return changed_lines(repo.synapse("diff", "ana", *options))


def listed(repo, *arguments):
    return json.loads(repo.synapse("turns", "--json", *arguments))["turns"]


def left(outcome):
    """List the path and the reason for each place that an undo has left unchanged."""
    return [(place.path, place.why) for place in outcome.left]


def test_turns_are_listed_and_shown_even_after_they_are_committed(box, repo):
    repo.run("you", "git add . && git commit -qm all")
    repo.begin_turn("ana", prompt="Rename it")
    repo.run("ana", r"mv new renamed; printf '\0' >binary; echo KEY=secret >.env")
    repo.begin_turn("ana", prompt="Explain it")

    rows = [
        (row["turn"], row["added"], row["removed"], [file["path"] for file in row["files"]]) for row in listed(repo)
    ]
    assert rows == [
        (1, 1, 1, ["a"]),
        (2, 3, 1, ["a", "new"]),
        (3, 1, 1, ["a"]),
        (4, 0, 0, ["binary", "renamed"]),
        (5, 0, 0, []),
    ]
    assert "Add a search  +3 -1  a, new" in repo.synapse("turns", "ana")
    assert shown(repo, "--turn", "2") == SECOND_TURN
    assert shown(repo, "--turn", "2", "--", ":!a") == ["+new"]
    fourth = box.synapse("diff", "--turn", "4")
    assert "rename to renamed" in fourth.out and "secret" not in fourth.text and ".env" in fourth.err
    last = box.synapse("diff", "ana", "--last")
    assert (last.code, last.out) == (0, "") and "diff ana --turn 4" in last.err
    assert left(repo.undo("ana", turn=2)) == [("a", "committed"), ("new", "committed")]

    repo.git("config", "synapse.guard.showTask", "false")
    assert "Add a" not in repo.synapse("turns") + repo.synapse("turns", "--json") + repo.synapse(
        "diff", "--json", "--turn=1"
    )


def test_the_latest_turns_of_all_agents_list_only_their_own_files(repo):
    for agent, path in (("bob", "b"), ("ana", "c"), ("bob", "d")):
        repo.begin_turn(agent, prompt=f"Write {path}")
        repo.write(agent, path, "text\n")
    listed = json.loads(repo.synapse("turns", "-n", "3", "--json"))
    rows = [(turn["agent"], turn["turn"], [file["path"] for file in turn["files"]]) for turn in listed["turns"]]
    assert (rows, listed["earlier"]) == ([("bob", 1, ["b"]), ("ana", 4, ["c"]), ("bob", 2, ["d"])], 3)


def test_a_wrong_choice_of_turns_is_explained(box):
    Recorded(box, {"a": "1\n"}).begin_turn("ana")
    for line, hint in {
        "diff ana --turn 2": "The history has only turn 1",
        "undo ana --since 0": "--since",
        "undo ana --last --turn 1": "cannot be combined",
        "undo ana --last -- mistyped": "matches no file",
        "undo you --since 1": "only agents have turns",
        "turns anna": "no turn of anna",
    }.items():
        ended = box.synapse(*line.split())
        assert ended.code == 2 and hint in ended.err, ended.text


def test_a_dry_run_shows_what_the_undo_then_does(repo):
    repo.git("add", ".")
    files, staged = repo.picture(), repo.git("ls-files", "--stage")
    preview = repo.undo("ana", turn=2, dry_run=True).preview
    assert (repo.picture(), repo.git("ls-files", "--stage")) == (files, staged)
    assert changed_lines(preview.patch.decode()) == ["-search", "+line 5", "-index", "-new"]

    outcome = repo.undo("ana", turn=2)

    assert [file[:2] for file in map(describe, preview.done)] == [("a", "modified"), ("new", "deleted")]
    assert [*map(describe, outcome.done)] == [("a", "modified", ["ana", "you"]), ("new", "deleted", [])]
    assert changed_lines(repo.git("diff", "--cached", "-R", "--", "a")) == changed_lines(repo.git("diff", "-R", "HEAD"))
    assert shown(repo) == ["-line 2", "+cart", "-line 11", "+docs"]


def describe(file):
    return file.path, file.result, file.writers


def test_undoing_a_later_turn_does_not_bring_back_an_undone_one(repo):
    repo.undo("ana", turn=2)
    assert repo.undo("ana", turn=2).earlier_turn == 1
    repo.undo("ana", turn=3)
    assert shown(repo) == ["-line 2", "+cart"]
    assert repo.undo("ana", last=True).earlier_turn == 1
    repo.undo("ana", turn=1)
    assert repo.read("a") == numbered().replace("line 7", "by hand")


def test_a_turn_is_not_undone_if_a_later_one_builds_on_it(repo):
    repo.edit("ana", "a", "search\n", "a better way to find things\n")
    repo.write("ana", "new", "new\nmore\n")
    outcome = repo.undo("ana", turn=2)
    assert [(place.path, place.why, place.turns) for place in outcome.left] == [
        ("a", "built_on", [3]),
        ("new", "built_on", [3]),
    ]
    assert "a better way" in repo.read("a") and "index" in repo.read("a")
    assert repo.undo("ana", since=2).left == []
    assert shown(repo) == ["-line 2", "+cart"]


def test_renaming_a_variable_belongs_to_the_turn_that_did_it(repo):
    repo.write("ana", "new", "total = price * count\n")
    repo.begin_turn("ana")
    repo.edit("ana", "new", "price", "cost")
    assert shown(repo, "--last") == ["-total = price * count", "+total = cost * count"]
    assert repo.undo("ana", last=True).left == []
    assert repo.read("new") == "total = price * count\n"


@pytest.mark.parametrize(("rewritten", "earlier"), [("if a  and  b:", {"turn": 3}), ("raise Error(99)", {"since": 3})])
def test_undoing_a_later_turn_does_not_restore_an_undone_line(repo, rewritten, earlier):
    repo.edit("ana", "a", "line 3\n", "line 3\nif a and b:\n")
    repo.begin_turn("ana")
    repo.edit("ana", "a", "if a and b:", rewritten)
    repo.undo("ana", **earlier)
    files = repo.picture()
    assert "if a" not in repo.read("a")
    outcome = repo.undo("ana", turn=4)
    assert (outcome.done, outcome.left) == ([], []) and repo.picture() == files


@pytest.mark.parametrize("line", ["mv fresh renamed", "rm fresh"])
def test_undoing_a_turn_removes_its_new_file_under_any_later_name(repo, line):
    repo.begin_turn("ana")
    repo.write("ana", "fresh", "fresh\ntext\n")
    repo.begin_turn("ana")
    repo.run("ana", line)
    assert repo.undo("ana", turn=4).left == []
    assert not {"fresh", "renamed"} & repo.picture().keys()


@pytest.mark.parametrize("order", [(1, 2), (2, 1)])
def test_a_turn_is_undone_through_a_later_move_of_its_file(box, order):
    repo = Recorded(box, {"old": numbered()})
    repo.begin_turn("ana")
    repo.edit("ana", "old", "line 2\n", "cart\n")
    repo.begin_turn("ana")
    repo.run("ana", "mkdir d && git mv old d/new && sed -i 's/line 9/search/' d/new")
    assert repo.undo("ana", turn=order[0]).left == []
    path, old, new = ("d/new", "line 9", "search") if order[0] == 1 else ("old", "line 2", "cart")
    assert repo.picture() == {path: (numbered().replace(old, new).encode(), False)}
    assert repo.undo("ana", turn=order[1]).left == []
    assert repo.status() == []


@pytest.mark.parametrize("added", ["note\n", "note\ncart\n"])
@pytest.mark.parametrize("undos", [[("ana", 1), ("ana", 2)], [("ana", 0), ("bob", 0)]], ids=["turns", "writers"])
def test_undoing_a_deletion_does_not_restore_an_already_undone_line(box, added, undos):
    repo = Recorded(box, {"a": numbered()})
    repo.begin_turn("ana")
    repo.edit("ana", "a", "line 2\n", f"line 2\n{added}")
    repo.write("ana", "b", "new\n")
    repo.begin_turn(later := undos[1][0])
    repo.write(later, "a", repo.read("a").replace("note\n", "") + "search\n")
    for writer, turn in undos:
        assert repo.undo(writer, turn=turn).left == []
    assert repo.status() == []


def test_undo_of_a_turn_keeps_soft_reset_and_ambiguous_lines(repo):
    """ana's turn only resets a commit, and runs a command that is attributed to her or to bob."""
    repo.run("you", "git add . && git commit -qm all")
    repo.begin_turn("ana")
    repo.run("ana", "git reset -q --soft HEAD~")
    repo.run(("ana", "bob"), "echo either >either")
    files = repo.picture()
    assert shown(repo, "--last") == [] and "either (may be another agent's)" in repo.synapse("turns")
    assert left(repo.undo("ana", last=True)) == [("either", "shared")]
    assert repo.picture() == files
    repo.undo("ana", turn=3)
    assert "docs" not in repo.read("a") and "search" in repo.read("a")


def test_undo_since_reverts_uncommitted_changes_and_reports_committed_ones(repo):
    repo.synapse("commit", "-m", "x", "--of", "ana")
    committed = repo.picture()
    repo.begin_turn("ana")
    repo.edit("ana", "a", "line 4\n", "later\n")
    assert left(repo.undo("ana", since=2)) == [("a", "committed"), ("new", "committed")]
    assert repo.picture() == committed


def test_an_ignored_file_is_restored_only_if_no_later_turn_wrote_it(box):
    repo = Recorded(box, {".gitignore": ".env\n"})
    repo.write("you", ".env", "KEY=0\n")
    for number in (1, 2):
        repo.begin_turn("ana")
        repo.write("ana", ".env", f"KEY={number}\n")
    assert [file.path for file in repo.undo("ana", turn=1).ignored] == [".env"]
    assert repo.undo("ana", turn=2, dry_run=True).preview.patch == b""
    for number in (2, 1):
        repo.undo("ana", turn=number)
        assert repo.read(".env") == f"KEY={number - 1}\n"


def test_an_agent_must_name_the_file_to_undo_an_inherited_turn(box):
    repo = Recorded(box, {"a": "1\n"})
    repo.begin_turn("ana", session="ended")
    repo.write("ana", "a", "2\n")
    repo.with_recorder(lambda it: handover.files(it.store, it.id, lambda owner: replace(owner, inherited="ended")))
    repo.begin_turn("ana", session="heir")
    assert left(repo.undo("ana", since=1, actor="ana")) == [("a", "inherited")]
    assert repo.undo("ana", "a", since=1, actor="ana").left == []


def test_a_turn_shows_only_its_lines_in_a_file_that_git_converts(box):
    repo = Recorded(box, {".gitattributes": "* text eol=crlf\n", "a": "1\r\n2\r\n"})
    repo.begin_turn("ana")
    repo.write("ana", "a", "1\r\n2\r\n3\r\n")
    assert shown(repo, "--last") == ["+3"]


def test_a_turn_shows_no_lines_of_a_converted_file_that_it_only_moved(box):
    repo = Recorded(box, {".gitattributes": "* text eol=crlf\n", "a": numbered().replace("\n", "\r\n")})
    repo.begin_turn("ana")
    repo.run("ana", "git mv a b")
    assert shown(repo, "--last") == []


def test_thinning_keeps_turns_complete_unless_it_runs_out_of_space(repo):
    """When the history exceeds its size limit, `turns` marks the turns as incomplete."""
    for number in range(3):
        repo.edit("ana", "a", "docs\n", f"docs\nmore {number}\n")
    before = [shown(repo, "--turn", number) for number in "123"]

    def thin(recorder, **limits):
        upkeep.thin(recorder.store, time.time() + 2 * 86_400, **limits)
        return sum(stored.path == "a" and bool(stored.entry.writer.agents) for stored in recorder.store.entries())

    assert repo.with_recorder(thin) == 4
    assert [shown(repo, "--turn", number) for number in "123"] == before
    assert repo.undo("ana", since=2).left == []
    assert repo.read("a") == numbered().replace("line 2", "cart").replace("line 7", "by hand")
    assert all(row["complete"] for row in listed(repo))
    repo.with_recorder(lambda recorder: thin(recorder, max_bytes=0))
    assert not any(row["complete"] for row in listed(repo))


def test_turns_from_release_0_3_0_are_shown_and_numbering_continues(repo):
    def as_then(recorder):
        store = recorder.store
        store.put_fact("turns", "ana", json.dumps(turns.starts(store, "ana")).encode())
        store.delete_facts("turn")
        for stored in store.entries():
            store.put_entry(stored.worktree, stored.path, replace(stored.entry, at_head=None), replaces=stored.id)

    repo.with_recorder(as_then)
    repo.run("you", "git add . && git commit -qm all")
    repo.begin_turn("ana", prompt="Go on")
    assert [(row["turn"], row["prompt"]) for row in listed(repo, "ana")] == [(1, ""), (2, ""), (3, ""), (4, "Go on")]
    assert shown(repo, "--turn", "1") == ["-line 2", "+cart"]
    assert shown(repo, "--turn", "2") == SECOND_TURN
    assert repo.with_recorder(lambda recorder: recorder.store.facts("turns")) == {}


def test_each_turn_of_codex_has_its_prompt_until_show_task_is_off(box):
    repo = box.cwd = box.init()
    box.done("synapse-git", "install")
    box.done("synapse-git", "agents", "install", "codex")
    session, messages = SimulatedAgent(box, repo, "one", program="codex"), []

    def answer(prompt):
        """Without any tool call."""
        messages.append(json.dumps({"payload": {"type": "user_message", "message": prompt}}))
        transcript = box.write("rollout.jsonl", "\n".join(messages), cwd=box.home)
        session.event("Stop", **session.recorded("stop") | {"transcript_path": str(transcript)})
        with store_of(box.env, repo) as store:
            return [turn.prompt for turn in turns.of(store, "codex-1")]

    answer("What is this?")
    assert answer("Why?") == ["What is this?", "Why?"]
    box.done("git", "config", "synapse.guard.showTask", "false")
    assert answer("A secret") == ["", "", ""]


def test_a_file_that_is_hidden_from_git_is_not_shown(repo):
    repo.run("you", "git update-index --skip-worktree a")
    assert shown(repo, "--turn", "2") == ["+new"]


def test_an_undone_turn_is_marked_until_something_is_recovered(box):
    box.cwd = box.init()
    box.done("synapse-git", "install")
    agent = SimulatedAgent.started(box)
    for name in ("first", "second"):
        agent.event("UserPromptSubmit", prompt=name)
        agent.append("src/a.py", name)
    box.done("synapse-git", "undo", agent.name, "--last")
    assert [row["undone"] for row in box.synapse("turns", "--json").json()["turns"]] == [False, True]
    assert "(undone) src/a.py" in box.done("synapse-git", "turns")
    box.done("synapse-git", "recover", "src/a.py")
    assert "undone" not in box.done("synapse-git", "turns")


def advance_main(repo):
    """Commit a new last line of `a` on the new branch ``upstream``. This checkout stays as it is."""
    repo.git("worktree", "add", "-q", "-b", "upstream", "../upstream")
    repo.box.done("sh", "-c", "cd ../upstream && echo upstream >>a && git commit -qam upstream")


@pytest.mark.parametrize(
    "calls",
    [
        ["git rebase -q --autostash upstream"],
        ["git merge -q --autostash upstream"],
        ["git stash -q && git rebase -q upstream && git stash pop -q"],
        ["git stash -q", "git rebase -q upstream", "git stash pop -q"],
    ],
)
def test_a_turn_that_only_rebases_has_nothing_to_show_or_undo(repo, calls):
    advance_main(repo)
    repo.begin_turn("ana")
    for line in calls:
        repo.run("ana", line)
    files = repo.picture()
    assert shown(repo, "--last") == []
    assert repo.undo("ana", last=True).left == []
    assert repo.picture() == files and repo.read("a").endswith("upstream\n")


def test_undoing_a_rebase_and_edit_in_one_call_keeps_upstream_changes(repo):
    advance_main(repo)
    expected = repo.read("a") + "upstream\n"
    repo.begin_turn("ana")
    repo.run("ana", "git rebase -q --autostash upstream && sed -i 's/line 4/edited/' a")
    repo.undo("ana", last=True)
    assert repo.read("a") == expected


def test_changes_written_and_committed_in_one_call_are_not_undone(repo):
    repo.begin_turn("ana")
    repo.run("ana", "echo more >>a && git commit -qam all")
    files = repo.picture()
    assert shown(repo, "--last") == ["+more"]
    assert left(repo.undo("ana", last=True)) == [("a", "committed")]
    assert repo.picture() == files


def test_recovering_a_directory_does_not_reverse_an_earlier_undo(repo):
    repo.undo("ana", turn=2)
    repo.undo("ana", turn=3)
    repo.synapse("recover", ".")
    assert "docs" in repo.read("a") and "new" not in repo.picture()


def test_one_turn_is_committed_and_then_another(repo):
    before = repo.picture()
    repo.synapse("commit", "-m", "search", "--of", "ana", "--turn", "2")
    assert changed_lines(repo.git("show", "--format=", "-U0")) == SECOND_TURN
    repo.synapse("commit", "-m", "docs", "--of", "ana", "--turn", "3")
    assert changed_lines(repo.git("show", "--format=", "-U0")) == ["-line 11", "+docs"]
    assert (shown(repo), repo.picture()) == (["-line 2", "+cart"], before)
    assert changed_lines(repo.synapse("diff", "you")) == ["-line 7", "+by hand"]
    again = repo.box.synapse("commit", "-m", "again", "--of", "ana", "--turn", "2")
    assert (again.code, "nothing to commit" in again.err) == (1, True)


@pytest.mark.parametrize("turn, needed", [("4", "5"), ("5", "4")])
def test_dependent_turns_are_committed_only_together(repo, turn, needed):
    repo.begin_turn("ana")
    repo.edit("ana", "a", "line 4\n", "first try\n")
    repo.begin_turn("ana")
    repo.edit("ana", "a", "first try\n", "something else altogether\n")
    words = ["commit", "-m", "x", "--of", "ana", "--turn", turn]
    refused = repo.box.synapse(*words)
    assert (refused.code, f"Add --turn {needed}" in refused.err) == (1, True), refused
    repo.synapse(*words, "--turn", needed)
    assert changed_lines(repo.git("show", "--format=", "-U0")) == ["-line 4", "+something else altogether"]


def test_a_turn_is_not_committed_without_a_name_that_an_earlier_one_defines(repo):
    repo.begin_turn("ana")
    repo.write("ana", "util.py", "def clamp(x):\n    return max(x, 0)\n")
    repo.begin_turn("ana")
    repo.write("ana", "main.py", "from util import clamp\n\nprint(clamp(1))\n")
    refused = repo.box.synapse("commit", "-m", "x", "--of", "ana", "--turn", "5")
    assert (refused.code, "--turn 4" in refused.err) == (1, True), refused


def a_test(name):
    return f"\n\ndef test_{name}():\n    app = start()\n    assert app.{name}()\n    app.stop()\n"


@pytest.mark.parametrize("end", ["\n", "\r\n"])
def test_turns_with_equal_lines_are_committed_and_undone_in_any_order(box, end):
    repo = Recorded(box, {"t.py": "import shop\n"})
    repo.git("config", "core.autocrlf", str(end != "\n"))
    names = []
    for name in "edcba":
        names.insert(0, name)
        repo.begin_turn("ana")
        repo.write("ana", "t.py", ("import shop\n" + "".join(map(a_test, names))).replace("\n", end))
    repo.synapse("commit", "-m", "x", "--of", "ana", "--turn", "2", "--turn", "4")
    assert repo.git("show", "HEAD:t.py") == "import shop\n" + a_test("b") + a_test("d")
    assert repo.undo("ana", turn=3).left == []
    assert repo.read("t.py") == ("import shop\n" + "".join(map(a_test, "abde"))).replace("\n", end)


def test_a_mode_and_a_deletion_are_committed_with_the_turn_that_made_them(box):
    repo = Recorded(box, {"run": "one\n", "old": "two\n"})
    repo.begin_turn("ana")
    repo.run("ana", "echo more >>run; echo more >>old")
    repo.begin_turn("ana")
    repo.run("ana", "chmod +x run; rm old")
    repo.synapse("commit", "-m", "x", "--of", "ana", "--turn", "2")
    assert repo.git("show", "--format=", "--summary").split("\n")[:2] == [
        " delete mode 100644 old",
        " mode change 100644 => 100755 run",
    ]
    assert repo.git("show", "HEAD:run") == "one\n"


def test_a_binary_file_from_two_turns_blocks_only_commits_that_include_it(box):
    repo = Recorded(box, {"a": "one\n"})
    repo.begin_turn("ana")
    repo.run("ana", r"echo more >>a; printf 'a\0' >image")
    repo.begin_turn("ana")
    repo.run("ana", r"printf 'b\0' >image")
    words = ["commit", "-m", "x", "--of", "ana", "--turn", "1"]
    refused = box.synapse(*words)
    assert (refused.code, "Add --turn 2 " in refused.err) == (1, True), refused
    repo.synapse(*words, "--", "a")
    assert repo.status() == ["?? image"]


@pytest.mark.parametrize("before", ["git add -A; git commit -qm all", "synapse-git undo --last"])
def test_the_undo_of_the_last_turn_fails_if_it_undoes_nothing(repo, before):
    repo.box.done("synapse-git", "install")
    repo.box.done("sh", "-ec", before)
    assert repo.box.synapse("undo", "--last").code == 1


def test_undo_last_needs_a_name_if_several_agents_have_turns(repo):
    repo.box.done("synapse-git", "install")
    repo.synapse("undo", "--last")
    assert "docs" not in repo.read("a") and "search" in repo.read("a")
    repo.box.stop_hub()
    repo.begin_turn("ben")
    refused = repo.box.synapse("undo", "--last")
    assert (refused.code, "ana" in refused.err and "ben" in refused.err) == (2, True)


def test_mutually_dependent_writers_are_advised_to_undo_the_newest_turn(box):
    repo = Recorded(box, {"a": "send(body)\n"})
    for writer, parameters in (("ana", "body, a"), ("bob", "body, a, b"), ("ana", "body, a, b, c")):
        repo.begin_turn(writer)
        repo.write(writer, "a", f"send({parameters})\n")
    repo.synapse("install")
    assert "synapse-git undo ana --turn 2 -- a" in box.synapse("undo", "bob").out
    repo.synapse("undo", "ana", "--last")
    assert "bob's changes in a, and then try again: synapse-git undo bob -- a\n" in box.synapse("undo", "ana").out


def test_a_turn_is_followed_through_a_rename_that_is_committed_without_it(box):
    repo = Recorded(box, {"old": numbered()})
    repo.begin_turn("ana")
    repo.edit("ana", "old", "line 5\n", "five\n")
    repo.begin_turn("ana")
    repo.run("ana", "git mv old new")
    repo.run("ana", "git commit -qm move")
    assert left(repo.undo("ana", turn=2)) == [("new", "committed")]
    assert repo.read("new") == numbered().replace("line 5\n", "five\n")
    assert (left(repo.undo("ana", turn=1)), repo.status()) == ([], [])


def test_a_turn_is_followed_through_a_rename_that_the_user_commits(box):
    repo = Recorded(box, {"old": numbered()})
    repo.begin_turn("ana")
    repo.edit("ana", "old", "line 5\n", "five\n")
    repo.run("you", "git mv old new && git commit -qm move")
    assert left(repo.undo("ana", last=True)) == []
    assert (repo.read("new"), repo.status()) == (numbered(), [])


def test_the_user_keeps_an_edit_through_stash_renaming_merge_and_pop(box):
    repo = Recorded(box, {"old": numbered()})
    repo.run("you", "git switch -qc moved && git mv old new && git commit -qm move && git switch -q -")
    repo.edit("you", "old", "line 5\n", "by hand\n")
    repo.begin_turn("ana")
    for command in ("git stash -q", "git merge -q moved", "git stash pop -q"):
        repo.run("ana", command)
    repo.undo("ana", last=True)
    repo.undo("ana")
    assert repo.picture() == {"new": (numbered().replace("line 5\n", "by hand\n").encode(), False)}
    repo.undo("you")
    assert repo.status() == []


def test_undo_keeps_a_user_edit_that_an_autostash_carried_across_a_rename(box):
    repo = Recorded(box, {"old": numbered()})
    repo.run("you", "git switch -qc moved && git mv old new && git commit -qm move && git switch -q -")
    repo.edit("you", "old", "line 5\n", "by hand\n")
    repo.begin_turn("ana")
    repo.run("ana", "git merge -q --autostash moved")
    repo.undo("ana", last=True)
    assert repo.read("new") == numbered().replace("line 5\n", "by hand\n")


@pytest.mark.parametrize("resetter", ["you", "ana"])
@pytest.mark.parametrize("reset", ["--soft", "--mixed"])
def test_a_rename_is_fully_undone_after_its_commit_is_reset(box, reset, resetter):
    repo = Recorded(box, {"a": numbered()})
    repo.begin_turn("ana")
    repo.run("ana", "mv a b")
    repo.run("ana", "git add -A; git commit -qm move")
    repo.run(resetter, f"git reset -q {reset} HEAD~")
    repo.undo("ana", turn=1)
    assert (repo.status(), repo.read("a")) == ([], numbered())


def test_a_turn_that_moves_its_new_file_omits_the_users_lines(box):
    repo = Recorded(box, {"f": numbered()})
    repo.begin_turn("ana")
    repo.write("ana", "new", "first = by(ana)\nlast = by(ana)\n")
    repo.edit("you", "new", "last", "mine = typed_by_hand()\nlast")
    repo.run("ana", "mv new newer")
    repo.run("ana", "mv newer newest")
    repo.edit("ana", "newest", "first", "later = too(ana)\nfirst")
    patch = repo.synapse("diff", "ana", "--turn", "1")
    added = [line for line in patch.splitlines() if line.startswith("+")]
    assert added == ["+++ b/new", "+first = by(ana)", "+last = by(ana)", "+++ b/newest", "+later = too(ana)"]


def test_a_turn_that_moves_then_deletes_a_file_shows_the_deleted_lines(box):
    repo = Recorded(box, {"f": numbered()})
    repo.begin_turn("ana")
    repo.run("ana", "mv f g; git add -A; git commit -qm move")
    repo.edit("you", "g", "line 5\n", "mine = typed_by_hand()\nline 5\n")
    repo.run("you", "git commit -qam mine")
    repo.run("ana", "rm g")
    patch = repo.synapse("diff", "ana", "--turn", "1")
    assert "-mine = typed_by_hand()" in patch and "+mine" not in patch


def test_stashing_and_popping_a_user_edit_does_not_change_the_turn(box):
    repo = Recorded(box, {"f": numbered()})
    repo.begin_turn("ana")
    repo.write("ana", "new", "first = by(ana)\nlast = by(ana)\n")
    repo.run("ana", "git add -A; git commit -qm new")
    repo.edit("you", "new", "last = by(ana)", "mine = typed_by_hand()")
    repo.run("ana", "git stash -q")
    repo.run("ana", "git stash pop -q")
    patch = repo.synapse("diff", "ana", "--turn", "1")
    assert "+last = by(ana)" in patch and "mine" not in patch


@pytest.mark.parametrize(("command", "is_own"), [("rm f", True), ("git stash apply -q", False)])
def test_a_deletion_is_the_agents_unless_it_came_from_the_stash(box, command, is_own):
    """The user has stashed the deletion of a file. The agent then either deletes the file or applies that stash."""
    repo = Recorded(box, {"f": numbered()})
    repo.begin_turn("ana")
    repo.run("you", "rm f")
    # A slow stash writes the index in a later second than its commit's date.
    repo.run("you", 'GIT_COMMITTER_DATE="$(($(date +%s) - 2)) +0000" git stash -q')
    repo.run("ana", command)
    assert ("-line 1" in shown(repo, "--turn", "1")) == is_own


@pytest.mark.parametrize(("mover", "resetter"), [("ana", "you"), ("you", "bob")])
def test_repeating_a_discarded_move_belongs_to_the_agents_turn(box, mover, resetter):
    repo = Recorded(box, {"f": numbered()})
    repo.begin_turn("ana")
    repo.run(mover, "git mv f first")
    repo.run(resetter, "git reset -q --hard")
    repo.begin_turn("ana")
    repo.run("ana", "git mv f second")
    assert "rename from f\nrename to second" in repo.synapse("diff", "ana", "--turn", "2")
