"""Test commits and undos after several writers have installed packages into the same lock file.

Unrelated installs can be committed separately. Other installs are committed in their original order, and each commit
has the file as that install left it.
"""

import hashlib
import json

import pytest

from synapse_git.history.lines.writers import PERSON, Cause, Writer
from tests.changes.recorded import Recorded
from tests.changes.separability.shared_files import plan

# These committed packages sort between the new ones, so that no two changes are adjacent.
COMMITTED = ["b", "d", "m", "z"]
NEEDS = {"apple": ["core"], "plum": ["core"]}
# For each lock file, the template of a package's entry and the template of one dependency in it.
ENTRIES = {
    "pnpm-lock.yaml": ("  NAME@1.0.0:\n    dependencies:\nNEEDS\n", "      NAME: 1.0.0\n"),
    "yarn.lock": ('NAME@^1:\n  version "1.0.0"\n  dependencies:\nNEEDS\n', '    NAME "^1"\n'),
    "bun.lock": ('    "NAME": ["NAME@1.0.0", "", { "dependencies": { NEEDS } }],\n\n', '"NAME": "^1"'),
    "deno.lock": ('    "NAME@1.0.0": {\n      "dependencies": [NEEDS]\n    },\n', '"NAME"'),
    "uv.lock": ('[[package]]\nname = "NAME"\ndependencies = [NEEDS]\n\n', '{ name = "NAME" }'),
    "Cargo.lock": ('[[package]]\nname = "NAME"\nversion = "1"\nsource = "x"\ndependencies = [NEEDS]\n\n', '"NAME"'),
    "Gemfile.lock": ("    NAME (1.0)\nNEEDS", "      NAME (>= 1)\n"),
    "mix.lock": ('  "NAME": {:hex, :NAME, "1.0.0", [NEEDS]},\n', '{:NAME, "~> 1.0"}'),
}
WITH_GRAPH = [*ENTRIES, "package-lock.json", "packages.lock.json"]
WITHOUT_GRAPH = ["poetry.lock", "go.sum"]


def lock_text(path, *added):
    wanted = {*COMMITTED, *added}
    names = sorted(wanted.union(*(NEEDS.get(name, ()) for name in wanted)))
    entries = {name: {"version": "1", "dependencies": dict.fromkeys(NEEDS.get(name, ()), "^1")} for name in names}
    match path:
        case "package-lock.json":
            if "core" in names and "plum" not in names:
                entries["core"] = {"dev": True, **entries["core"]}
            return json.dumps({"packages": {f"node_modules/{name}": entries[name] for name in names}}, indent=2)
        case "packages.lock.json":
            return json.dumps({"dependencies": {"net8.0": entries}}, indent=2)
        case "go.sum":
            return "".join(f"{name} v1.0.0 h1:\n" for name in names)
        case "poetry.lock":
            digest = hashlib.sha256(str(sorted(wanted)).encode()).hexdigest()
            return lock_text("uv.lock", *added) + f'[metadata]\ncontent-hash = "{digest}"\n'
    entry, need = ENTRIES[path]
    text = ""
    for name in names:
        needs = "".join(need.replace("NAME", needed) for needed in NEEDS.get(name, ()))
        text += entry.replace("NAME", name).replace("NEEDS", needs)
    return text


def locks(*added):
    return {path: lock_text(path, *added) for path in (*WITH_GRAPH, *WITHOUT_GRAPH)}


def node_project(*added):
    manifest = json.dumps({"dependencies": dict.fromkeys(sorted([*COMMITTED, *added]), "^1")}, indent=2)
    return {"package.json": manifest, "package-lock.json": lock_text("package-lock.json", *added)}


def install(repo, writer, files, program="npm"):
    for path, text in files.items():
        repo.box.write(path, text)
    cause = Cause(PERSON) if writer == "you" else Cause(Writer((writer,), "probably"), reason=program)
    repo.with_recorder(lambda recorder: recorder.record(None, lambda _: cause))


def installed(box, first, second, committed=()):
    repo = Recorded(box, locks(*committed))
    install(repo, "ana", locks(*first))
    install(repo, "bob", locks(*second))
    return repo


def contents(planned):
    return {part.file.path: part.blob.content.decode() for part in planned.parts}


def tied(repo, writer):
    """Return the paths in which the changes of ``writer`` have a dependency of the kind "needs"."""
    return {tie.path for tie in plan(repo, writer).ties if tie.reason == "needs"}


def has_loss(repo, path):
    def look(recorder):
        return any(stored.entry.lost for stored in recorder.store.entries_of(recorder.id, path))

    return repo.with_recorder(look)


def test_unrelated_installs_are_divided_if_the_dependency_graph_is_known(box):
    planned = plan(installed(box, ["apple"], ["apple", "pear"]), "bob")
    assert {tie.path for tie in planned.ties} == set(WITHOUT_GRAPH)
    for path in WITH_GRAPH:
        assert contents(planned)[path] == lock_text(path, "pear")


def test_installs_with_a_shared_dependency_are_committed_in_order(box):
    """Each commit has the lock file exactly as that install left it."""
    repo = installed(box, ["apple"], ["apple", "plum"])
    install(repo, "cy", locks("apple", "plum", "fig"))
    assert tied(repo, "bob") == locks().keys()
    for writer, packages in (("ana", ["apple"]), ("bob", ["apple", "plum"])):
        planned = plan(repo, writer)
        assert planned.ties == []
        assert contents(planned) == locks(*packages)
        repo.synapse("commit", "-m", "x", "--of", writer)
        repo.record("you")


def test_installs_with_a_shared_dependency_are_undone_in_reverse_order(box):
    repo = installed(box, ["apple"], ["apple", "plum"])
    assert {place.path for place in repo.undo("ana").left} == locks().keys()
    assert repo.undo("bob").left == []
    assert {path: repo.read(path) for path in locks()} == locks("apple")


def test_an_uninstall_that_prunes_a_shared_package_needs_the_earlier_uninstall(box):
    repo = installed(box, ["plum"], [], committed=["apple", "plum"])
    assert tied(repo, "bob") == locks().keys()
    assert plan(repo, "ana").ties == []


def test_interleaved_installs_need_each_other_without_a_dependency_graph(box):
    """ana installs a package, then bob, then ana again. They depend on each other in `poetry.lock` and `go.sum`."""
    repo = installed(box, ["apple"], ["apple", "pear"])
    install(repo, "ana", locks("apple", "pear", "fig"))
    assert tied(repo, "ana") == tied(repo, "bob") == set(WITHOUT_GRAPH)


def test_a_new_hash_is_no_loss_but_restoring_an_old_copy_is(box):
    repo = installed(box, ["apple"], ["apple", "pear"])
    install(repo, "you", locks("apple", "pear", "fig"))
    assert not has_loss(repo, "poetry.lock")
    install(repo, "cy", locks("apple"), program="cp")
    assert has_loss(repo, "poetry.lock")


def test_a_declaration_and_another_writers_install_need_each_other(box):
    repo = Recorded(box, node_project())
    repo.write("ana", "package.json", node_project("fig")["package.json"])
    install(repo, "bob", node_project("fig", "pear"))
    assert tied(repo, "ana") == {"package.json"}
    assert tied(repo, "bob") == {"package-lock.json"}


def test_declaring_a_transitive_package_needs_the_install_that_added_it(box):
    repo = Recorded(box, node_project())
    install(repo, "ana", node_project("apple"))
    install(repo, "bob", node_project("apple", "core"))
    assert tied(repo, "bob") == {"package.json"}
    assert plan(repo, "ana").ties == []


@pytest.mark.parametrize(
    ("path", "lock", "text", "is_tied"),
    [
        ("package.json", "package-lock.json", '{"overrides": {"jest": "OLD"}}', True),
        ("package.json", "package-lock.json", '{"workspaces": ["OLD"]}', True),
        ("package.json", "package-lock.json", '{"scripts": {"test": "OLD"}}', False),
        ("package.json", "package-lock.json", '{"dependencies": {"z": "OLD"}}', False),
        ("fixtures/broken/package.json", "package-lock.json", '{"version": "OLD"}', False),
        ("pyproject.toml", "uv.lock", '[project]\nrequires-python = "OLD"', True),
        ("pyproject.toml", "uv.lock", '[tool.uv.sources]\nz = { path = "OLD" }', True),
        ("pyproject.toml", "uv.lock", '[project.scripts]\napp = "OLD"', False),
        ("pyproject.toml", "uv.lock", '[tool.ruff]\nsrc = ["OLD"]', False),
        ("Cargo.toml", "Cargo.lock", '[patch.crates-io]\nz = { path = "OLD" }', True),
        ("Cargo.toml", "Cargo.lock", '[profile.dev]\npanic = "OLD"', False),
        ("pnpm-workspace.yaml", "pnpm-lock.yaml", "packages:\n  - OLD", True),
        ("pnpm-workspace.yaml", "pnpm-lock.yaml", "catalog:\n  pear: OLD", True),
        ("pnpm-workspace.yaml", "pnpm-lock.yaml", "catalog:\n  z: OLD", False),
        ("deno.jsonc", "deno.lock", '// app\n{"imports": {"pear": "OLD"}}', True),
        ("deno.jsonc", "deno.lock", '// app\n{"tasks": {"dev": "OLD"}}', False),
        ("Gemfile", "Gemfile.lock", 'source "OLD"', True),
        ("Gemfile", "Gemfile.lock", "# OLD", False),
    ],
)
def test_an_install_needs_earlier_manifest_changes_that_may_affect_the_lock(box, path, lock, text, is_tied):
    repo = Recorded(box, {path: f"{text}\n", lock: lock_text(lock)})
    repo.edit("ana", path, "OLD", "NEW")
    install(repo, "bob", {lock: lock_text(lock, "pear")})
    assert tied(repo, "bob") == ({lock} if is_tied else set())


@pytest.mark.parametrize(("first", "second", "is_tied"), [("z", "test", True), ("test", "z", False)])
def test_an_install_needs_only_settings_that_were_changed_before_it(box, first, second, is_tied):
    manifest = json.dumps({"overrides": {"z": "1"}, "scripts": {"test": "1"}}, indent=2)
    repo = Recorded(box, node_project() | {"package.json": manifest})
    repo.edit("ana", "package.json", f'"{first}": "1"', f'"{first}": "2"')
    install(repo, "bob", {"package-lock.json": lock_text("package-lock.json", "pear")})
    repo.edit("ana", "package.json", f'"{second}": "1"', f'"{second}": "2"')
    assert bool(tied(repo, "bob")) == is_tied


@pytest.mark.parametrize("has_locked_it", [True, False])
def test_an_override_needs_the_install_that_has_locked_it(box, has_locked_it):
    repo = Recorded(box, node_project() | {"package.json": '{"overrides": {"z": "1"}}'})
    repo.edit("ana", "package.json", "1", "2")
    lock = lock_text("package-lock.json", "pear")
    if has_locked_it:
        lock = lock.replace('z": {\n      "version": "1', 'z": {\n      "version": "2')
    install(repo, "bob", {"package-lock.json": lock})
    assert tied(repo, "ana") == ({"package.json"} if has_locked_it else set())


def test_installs_that_add_their_own_source_entries_stay_independent(box):
    def project(*added):
        names = sorted([*COMMITTED, *added])
        listed = "".join(f'  "{name}",\n' for name in names)
        sources = "".join(f'{name} = {{ path = "{name}" }}\n' for name in names)
        manifest = f"[project]\ndependencies = [\n{listed}]\n[tool.uv.sources]\n{sources}"
        return {"pyproject.toml": manifest, "uv.lock": lock_text("uv.lock", *added)}

    repo = Recorded(box, project())
    install(repo, "ana", project("fig"), "uv")
    install(repo, "bob", project("fig", "pear"), "uv")
    planned = plan(repo, "bob")
    assert planned.ties == []
    assert contents(planned) == project("pear")


def test_the_first_install_on_a_shared_manifest_line_is_committed_alone(box):
    def project(*added):
        manifest = f"[project]\ndependencies = {json.dumps([*COMMITTED, *added])}\n"
        return {"pyproject.toml": manifest, "poetry.lock": lock_text("poetry.lock", *added)}

    repo = Recorded(box, project())
    install(repo, "ana", project("fig"), "poetry")
    install(repo, "bob", project("fig", "pear"), "poetry")
    planned = plan(repo, "ana")
    assert planned.ties == []
    assert contents(planned) == project("fig")


def test_a_package_that_was_later_uninstalled_is_not_committed(box):
    repo = Recorded(box, node_project())
    install(repo, "ana", node_project("fig", "pear"))
    install(repo, "bob", node_project("pear"))
    assert contents(plan(repo, "ana")) == node_project("pear")


def test_an_install_whose_package_was_upgraded_since_is_not_committed_alone(box):
    repo = Recorded(box, node_project())
    files = node_project("fig")
    install(repo, "ana", files)
    for old in ('fig": "^1', 'fig": {\n      "version": "1'):
        files = {path: text.replace(old, old.replace("1", "2")) for path, text in files.items()}
    install(repo, "bob", files)
    assert plan(repo, "ana").ties


@pytest.mark.parametrize("corrector", ["you", "bob"])
def test_an_install_whose_line_was_later_corrected_is_outdated(box, corrector):
    repo = Recorded(box, {"yarn.lock": "# lock\n"})
    install(repo, "ana", {"yarn.lock": '# lock\nfig@1:\n  resolved "https://secret@example.com/fig"\n'})
    repo.edit(corrector, "yarn.lock", "secret@", "")
    assert "outdated" in [tie.reason for tie in plan(repo, "ana").ties]
