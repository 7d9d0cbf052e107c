"""The queries about commits and refs: their answers, what a missing commit means, and the user's settings."""

import os
import subprocess

import pytest

from synapse_git.repo import ancestry, commit_lists, commit_logs, git, ref_lists, reflogs, refs
from tests.support import signing

MISSING = "1" * 40
# main: first, renamed, merge. topic: first, topic.
HISTORY = """
git config user.name 'Zoë'; git config user.email zoe@example.com
seq 20 >a; git add .; git commit -qm first; git tag -am first v1
git switch -qc topic; echo b >b; git add .; git commit -qm '/topic: naïve'
git switch -q main; git mv a c; git commit -qm renamed
git merge -q --no-commit topic; echo more >>b; git commit -qam merge
git init -q --bare ../origin.git; git remote add origin ../origin.git; git push -qu origin main
"""
SETTINGS = {
    "log.showSignature": "true",
    "log.showRoot": "false",
    "log.follow": "true",
    "log.diffMerges": "combined",
    "log.decorate": "full",
    "log.date": "relative",
    "log.abbrevCommit": "true",
    "format.pretty": "oneline",
    "color.ui": "always",
    "diff.renames": "copies",
    "diff.mnemonicPrefix": "true",
    "diff.context": "9",
    "grep.patternType": "fixed",
    "i18n.logOutputEncoding": "ISO-8859-1",
}


def run(root, *command):
    return subprocess.run(command, cwd=root, env=git.scrubbed(os.environ), check=True, capture_output=True).stdout


@pytest.fixture
def root(tmp_path):
    run(tmp_path, "git", "init", "-qb", "main", "project")
    project = str(tmp_path / "project")
    for key, value in signing.settings(tmp_path).items():
        run(project, "git", "config", key, value)
    run(project, "sh", "-ec", HISTORY)
    return project


def answers(root):
    return {
        "describe": commit_lists.describe(root, "main"),
        "one_liners": commit_lists.one_liners(root, "main"),
        "paths": commit_logs.paths(root, "main"),
        "with_paths": commit_logs.with_paths(root, "main"),
        "patches": commit_logs.patches(root, commit_lists.ids(root, "main")),
        "diffs": commit_logs.diffs(root, "main", pathspecs=["c"]),
        "written_blobs": commit_logs.written_blobs(root, "main"),
        "messages": [message.text for message in commit_logs.messages(root, "main", first_parent=True)],
        "reflog": reflogs.of(root, "refs/heads/main"),
        "described": reflogs.described(root, "HEAD"),
        "pushes": reflogs.pushes(root, 5),
    }


@pytest.mark.parametrize("key", SETTINGS)
def test_the_users_git_settings_do_not_affect_the_results(root, key):
    with git.unconfined():
        expected = answers(root)
        assert all(expected.values())
        run(root, "git", "config", key, SETTINGS[key])
        assert answers(root) == expected
        assert len(refs.head_log(f"{root}/.git", 2)) == 2


def test_a_commit_is_described_alike_by_every_query(root):
    [topic] = commit_lists.describe(root, "topic", ancestors=False)
    assert (topic.author, topic.author_email, topic.subject) == ("Zoë", "zoe@example.com", "/topic: naïve")
    assert topic.parents == (git.commit_id(root, "v1"),)
    assert commit_logs.with_paths(root, "v1..topic") == [topic._replace(paths=frozenset({"b"}))]
    assert reflogs.described(root, "refs/heads/topic", limit=1) == [(topic, "commit: /topic: naïve")]


def test_walk_options_select_and_order_the_commits(root):
    first, topic, renamed, merge = (git.commit_id(root, name) for name in ("v1", "topic", "main^", "main"))
    assert commit_lists.ids(root, "main", first_parent=True, oldest_first=True) == [first, renamed, merge]
    assert commit_lists.ids(root, "main", merges="only") == [merge]
    assert commit_lists.count(root, "main", merges="none") == 3
    assert commit_lists.ids(root, first, merge, ancestors=False, order="given", limit=9) == [first, merge]
    assert commit_lists.parents(root, "main", limit=1) == {merge: [renamed, topic]}
    assert commit_lists.with_boundary(root, "v1..topic") == ([topic], [first])
    assert commit_logs.paths(root, "main", only="D") == ["a"]


def test_refs_are_listed_by_the_commits_they_contain(root):
    assert list(ref_lists.tips(root, "refs/heads", containing=["topic"])) == ["refs/heads/main", "refs/heads/topic"]
    assert list(ref_lists.tips(root, "refs/heads", lacking="main")) == ["refs/heads/topic"]
    assert ref_lists.tags(root) == {"v1": git.commit_id(root, "v1")}
    assert ref_lists.upstream(root, "main") == ref_lists.push_ref(root, "main") == "refs/remotes/origin/main"
    assert ref_lists.upstream(root, "topic") == ref_lists.upstream(root, "gone") == ""


def test_a_tip_contains_itself_and_its_ancestors(root):
    assert ancestry.contains(root, "main", "topic")
    assert ancestry.contains(root, "main", "main")
    assert not ancestry.contains(root, "topic", "main")
    assert ancestry.merge_base(root, "topic", "main^") == git.commit_id(root, "v1")


def test_a_missing_commit_raises_unless_the_caller_chooses_otherwise(root):
    for query in (ancestry.contains, ancestry.merge_base, commit_lists.ids, commit_logs.paths):
        with pytest.raises(git.GitFailed):
            query(root, "main", MISSING)
    assert ancestry.contains(root, "main", MISSING, if_missing=True)
    assert not ancestry.contains(root, "main", MISSING, if_missing=False)
    assert ancestry.merge_base(root, "main", MISSING, missing="empty") == ""
    assert commit_lists.count(root, "main", MISSING, missing="skip") == 4
    assert commit_lists.count(root, "main", MISSING, missing="empty") == 0


def test_an_untrusted_revision_is_not_parsed_as_an_option(root):
    assert commit_lists.ids(root, "--all")
    assert commit_lists.ids(root, "--all", untrusted=True, missing="empty") == []
