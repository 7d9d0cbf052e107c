"""Which changes of claimed files pass as the holder's. The forge's repository is asked, as by its hook."""

import hashlib

import msgspec
import pytest
from msgspec.structs import replace

from synapse_git.claimed_work import recognition, versions
from synapse_git.repo import git, mainlines
from synapse_git.repo.branch_refs import LOCAL
from synapse_git.repo.file_versions import FileVersion
from tests.hub.guard.claims import claimed_clones
from tests.hub.guard.claims.claimed_clones import MERGES

pytestmark = pytest.mark.slow

PUSH = "git push -qfu origin HEAD"


@pytest.fixture
def proposed(tmp_path):
    """The holder has pushed a change of line 10, and main has changed line 100 since."""
    forge, holder, _ = claimed_clones.make(tmp_path)
    holder.change(10)
    holder.sh(PUSH)
    holder.look()
    forge.change(100)
    return forge, holder


def claim_of(holder, **fields):
    return {"paths": ["src"], "report": msgspec.to_builtins(holder.report), **fields}


def refused(forge, script, *claims, target="main"):
    """Run ``script`` on a copy of the branch ``target``, and return the paths for which its push is refused."""
    old = forge.sh(f"git rev-parse {target}").strip()
    new = forge.sh(f"git switch -q --detach {old} && ({script}) >&2 && git rev-parse HEAD && git switch -q main")
    update = recognition.Update.of(mainlines.read(f"{forge.root}/.git"), LOCAL, target, old, new.strip())
    return [*found.paths for found in recognition.trespasses(git.offline(f"{forge.root}/.git"), update, claims)]


def replacing(line, text="changed", path="src/a.txt"):
    return f"sed 's/^{path.replace('/', '.')} {line}$/{text} {line}/' {path} >new && mv new {path} && git commit -qam x"


def test_a_missing_commit_is_an_error_and_no_empty_change(proposed):
    forge, holder = proposed
    old = forge.sh("git rev-parse main").strip()
    update = recognition.Update.of(mainlines.read(f"{forge.root}/.git"), LOCAL, "main", old, "1" * len(old))
    with pytest.raises(git.GitFailed, match="lacks a commit"):
        recognition.trespasses(git.offline(f"{forge.root}/.git"), update, [claim_of(holder)])


@pytest.mark.parametrize("how", ["git merge --no-edit work", "git cherry-pick work", replacing(10)])
def test_her_change_passes_after_main_has_changed_another_line(proposed, how):
    forge, holder = proposed
    assert not refused(forge, how, claim_of(holder))


@pytest.mark.parametrize(
    "script",
    [
        replacing(10, "other"),
        f"git cherry-pick work && {replacing(50)}",
        "git cherry-pick work && chmod +x src/a.txt && git commit -qam mode",
        "sed 's/^src.a.txt 11$/changed 10/' src/a.txt >new && mv new src/a.txt && git commit -qam elsewhere",
    ],
)
def test_anything_but_her_change_is_refused(proposed, script):
    forge, holder = proposed
    assert refused(forge, script, claim_of(holder)) == ["src/a.txt"]


def test_the_digest_is_enough_when_her_branch_is_gone(proposed):
    forge, holder = proposed
    forge.sh("git branch -qD work && git reflog expire --expire=now --all && git gc -q --prune=now")
    assert not refused(forge, replacing(10), claim_of(holder))


def test_her_change_of_a_text_file_that_is_marked_as_binary_passes(proposed):
    forge, holder = proposed
    holder.sh(f"echo '*.txt -diff' >.gitattributes && git add . && git commit -qm attributes && {PUSH}")
    holder.look()
    forge.sh("git cherry-pick work && git branch -qD work && git reflog expire --expire=now --all")
    forge.sh("git gc -q --prune=now")
    assert not refused(forge, replacing(10), claim_of(holder))


def test_a_binary_file_passes_only_as_she_has_it(proposed):
    forge, holder = proposed
    add = "printf '\\0{}' >src/boat.png && git add src && git commit -qm boat"
    holder.sh(f"{add.format('hers')} && {PUSH}")
    holder.look()
    assert not refused(forge, add.format("hers"), claim_of(holder))
    assert refused(forge, add.format("his"), claim_of(holder)) == ["src/boat.png"]


def test_a_suggestion_on_her_branch_passes_but_not_one_on_a_branch_above_it(proposed):
    forge, holder = proposed
    forge.sh(f"git switch -q work && {replacing(20)} && git switch -qc above && {replacing(30, path='src/b.txt')}")
    assert not refused(forge, "git merge --no-edit work", claim_of(holder))
    assert refused(forge, "git merge --no-edit above", claim_of(holder)) == ["src/b.txt"]


@pytest.mark.parametrize("before", ["true", MERGES["merge"].format("work")], ids=["unmerged", "merged"])
def test_a_new_branch_of_the_same_name_is_not_hers(proposed, before):
    forge, holder = proposed
    forge.sh(f"{before} && git switch -qC work main && {replacing(50)}")
    assert refused(forge, "git merge --no-edit work", claim_of(holder)) == ["src/a.txt"]


def test_files_that_the_report_has_no_room_for_pass_by_her_branch(proposed):
    forge, holder = proposed
    holder.sh(f"for n in $(seq 600); do echo $n >src/$n; done; git add src && git commit -qm many && {PUSH}")
    holder.look()
    holder.report = holder.report.shortened()
    assert holder.report.has_further_work and holder.report.may_be_incomplete()
    assert not refused(forge, "git merge --no-edit work", claim_of(holder))


def test_a_file_passes_as_main_has_it_but_not_as_an_old_release_has_it(proposed):
    forge, holder = proposed
    forge.sh("git branch release/1 main~ && git branch production main~")
    assert not refused(forge, "git merge main", claim_of(holder), target="production")
    assert refused(forge, "git checkout release/1 src && git commit -qm back", claim_of(holder)) == ["src/a.txt"]


def test_a_fix_on_a_release_branch_can_be_merged_into_main(proposed):
    forge, holder = proposed
    forge.sh(f"git switch -qc release/1 main~ && {replacing(150)}")
    assert not refused(forge, "git merge --no-edit release/1", claim_of(holder))


def test_only_a_claim_that_ends_with_its_merge_is_ignored_after_it(proposed):
    forge, holder = proposed
    assert refused(forge, replacing(50), claim_of(holder, until_merged=True))
    forge.sh(MERGES["squash"].format("work"))
    assert not refused(forge, replacing(50), claim_of(holder, until_merged=True))
    assert refused(forge, replacing(50), claim_of(holder))


def test_a_lockable_claims_files_are_ignored_one_by_one_after_their_merge(proposed):
    forge, holder = proposed
    holder.change(10, "src/b.txt")
    holder.change(10, "src/c.txt")
    holder.sh(PUSH)
    holder.look()
    forge.sh("git cherry-pick work~2 work~")
    script = " && ".join(replacing(50, path=f"src/{name}.txt") for name in "abc")
    assert len(refused(forge, script, claim_of(holder, until_merged=True))) == 3
    holder.report = replace(holder.report, has_further_work=True, further_files=holder.report.files[1:2])
    assert refused(forge, script, claim_of(holder, until_merged=True)) == ["src/b.txt", "src/c.txt"]


def function(name, retries=3):
    return f"def {name}():\n    try:\n        retries = {retries}\n    finally:\n        pass\n\n"


def writing(*parts):
    return f"printf %s '{''.join(parts)}' >src/io.py && git add src && git commit -qm io"


def propose_in_load(tmp_path, *other_functions):
    """The holder has pushed a change of the function ``load``, which the other functions follow."""
    forge, holder, _ = claimed_clones.make(tmp_path)
    forge.sh(writing(function("load"), *other_functions))
    holder.sh(f"git pull -q origin main && {writing(function('load', 5), *other_functions)} && {PUSH}")
    holder.look()
    return forge, holder


def test_her_change_in_another_of_two_equal_places_is_not_hers(tmp_path):
    forge, holder = propose_in_load(tmp_path, function("save"))
    in_save = writing(function("load"), function("save", 5))
    assert refused(forge, in_save, claim_of(holder)) == ["src/io.py"]
    forge.sh(in_save)
    assert not forge_proves(forge, holder)

    before, his = (FileVersion("f", "100644", blob) for blob in blobs_of(forge, "main~", "main"))
    hers = FileVersion("f", "100644", *blobs_of(forge, "work"))
    cache = versions.VersionCache(f"{forge.root}/.git")
    assert cache.of(versions.change(before, hers)).isdisjoint(cache.of(versions.change(before, his)))
    assert cache.digest(versions.change(before, hers)) == holder.report.files[0].digest


def blobs_of(clone, *commits):
    return [clone.sh(f"git rev-parse {commit}:src/io.py").strip() for commit in commits]


def forge_proves(forge, holder):
    bob = claimed_clones.Clone(forge.root.parent / "bob")
    bob.sh("git fetch -q")
    return bob.proves(holder.report)


@pytest.mark.parametrize("others", [[], [function("save")]], ids=["unique", "repeated"])
def test_her_change_is_still_hers_after_main_has_added_an_equal_place_above(tmp_path, others):
    forge, holder = propose_in_load(tmp_path, *others)
    forge.sh(writing(function("first"), function("load"), *others))
    merge = writing(function("first"), function("load", 5), *others)
    assert not refused(forge, merge, claim_of(holder))
    forge.sh(merge)
    assert forge_proves(forge, holder)


def test_her_change_is_still_hers_after_main_has_changed_the_line_that_names_its_place(tmp_path):
    forge, holder = propose_in_load(tmp_path, function("save"))
    forge.sh(writing(function("read"), function("save")))
    assert not refused(forge, writing(function("read", 5), function("save")), claim_of(holder))
    assert refused(forge, writing(function("read"), function("save", 5)), claim_of(holder)) == ["src/io.py"]


def test_a_revert_is_seen_after_the_line_that_names_her_place_has_changed(tmp_path):
    forge, holder = propose_in_load(tmp_path, function("save"))
    forge.sh(MERGES["squash"].format("work"))
    forge.sh(writing(function("read", 5), function("save")))
    forge.sh(writing(function("read"), function("save")))
    assert not forge_proves(forge, holder)


def test_the_digest_of_lines_that_occur_once_is_that_of_earlier_releases(proposed):
    _, holder = proposed
    hunk = b" src/a.txt 9\n-src/a.txt 10\n+changed 10\n src/a.txt 11"
    assert holder.report.files[0].digest == hashlib.sha256(b"\n" + hunk).hexdigest()[:32]


def test_more_claims_start_no_more_git_processes(proposed, monkeypatch):
    forge, holder = proposed
    started, start = [], git.GitProcess.__init__

    def counting(process, arguments, *rest, **options):
        started.append(arguments)
        start(process, arguments, *rest, **options)

    def count(claims):
        started.clear()
        assert len(refused(forge, replacing(50), *[claim_of(holder, until_merged=True)] * claims)) == claims
        return len(started)

    monkeypatch.setattr(git.GitProcess, "__init__", counting)
    count(1)  # fills the caches
    assert count(50) <= count(1)
