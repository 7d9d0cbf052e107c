"""A checkout that a host and a container share, each with an installation that the other cannot see."""

import os
import shutil
import site
import venv
from contextlib import contextmanager

import pytest

from synapse_git.repo import checkout_ids, unseen_worktrees
from synapse_hooks.git import hook_config
from tests.faults.scale import variants
from tests.support.box import Box
from tests.support.hooking import allowed, claim, log, picture, refused, script

pytestmark = pytest.mark.hub


class Sides:
    """Simulates a host and a container, with renames in place of mounts.

    Only the side that is entered has its home directory, and it sees the checkout at its own path.
    """

    def __init__(self, top, *, same_home=False):
        self._top = top
        self._same_home = same_home
        self.checkout = top / "checkout"
        with Box(top / "maker") as maker:
            maker.init().rename(self.checkout)

    @contextmanager
    def enter(self, name):
        root, away = self._top / ("user" if self._same_home else name), self._top / f"{name}-away"
        with Box(root) as box:
            box.python = box.home / name / "bin/python3"
            if away.exists():
                shutil.rmtree(root)
                away.rename(root)
            else:
                venv.create(box.home / name, symlinks=True)
                (packages,) = (box.home / name).glob("lib/*/site-packages")
                (packages / "ours.pth").write_text(f"import site; site.addsitedir({site.getsitepackages()[0]!r})")
            box.cwd = self.checkout.rename(box.cwd / name)
            yield box
        box.cwd.rename(self.checkout)
        root.rename(away)


def _install(box):
    return allowed(box.run(box.python, "-m", "synapse_git", "install"))


def _commit(box, path):
    box.write(path, (box.cwd / path).read_text() + "more\n")
    return box.git("commit", "-qm", "more", path, agent="ana")


KINDS = ["same home", "hooks path", "plain", "hooks path of the host"]


@pytest.mark.parametrize("kind", variants(KINDS, short=KINDS[:2]))
def test_each_side_keeps_its_guard_and_its_claims(tmp_path, kind):
    sides = Sides(tmp_path, same_home=kind == "same home")
    for folder in (".git/hooks", "hooks"):
        script(sides.checkout / folder / "commit-msg", 'echo ran >>"$HOME/log"')
    with sides.enter("host") as host:
        if kind.startswith("hooks path"):
            host.done("git", "config", "--local" if kind == "hooks path" else "--global", "core.hooksPath", "hooks")
        before = picture(host.cwd / ".git/hooks"), (host.cwd / ".git/config").read_bytes()
        _install(host)
        claim(host, "bob", "src/a.py")
    with sides.enter("container") as container:
        assert "do not share claims" in _install(container).err
        claim(container, "bob", "src/b.py")
    for name, held, free in (("host", "src/a.py", "src/b.py"), ("container", "src/b.py", "src/a.py")):
        with sides.enter(name) as box:
            refused(_commit(box, held), held)
            allowed(_commit(box, free))
            assert log(box) == ["ran"]
            assert "already installed" in _install(box).out or (kind, name) == ("hooks path of the host", "host")
    with sides.enter("host") as host:
        assert "do not share claims" in allowed(host.synapse("doctor")).out
        assert "also removes the guard for any container" in allowed(host.synapse("uninstall")).err
        assert (picture(host.cwd / ".git/hooks"), (host.cwd / ".git/config").read_bytes()) == before


def test_a_second_installation_on_the_same_side_replaces_the_first(tmp_path):
    with Sides(tmp_path).enter("host") as host:
        _install(host)
        allowed(host.synapse("install"))
        assert str(host.python) not in (host.cwd / ".git/hooks/prepare-commit-msg").read_text()


def test_the_host_ignores_an_include_in_the_containers_root_home(box, monkeypatch):
    mounted = box.init("mounted [1]")
    included = box.write("ours", "[synapse]\nseen = yes\n", cwd=box.home)
    monkeypatch.setattr(hook_config, "_ROOTS_HOME", str(box.home))
    monkeypatch.setattr(hook_config, "_CONTAINER_MARKS", ["/"])
    monkeypatch.setattr(os.path, "ismount", lambda path: path == str(mounted))
    hook_config.switch_on(f"{mounted}/.git/config", str(included))
    hook_config.switch_on(f"{mounted}/.git/config", "/of/the/host", keep=[str(included)])
    assert box.git("config", "synapse.seen", cwd=mounted).out == "yes\n"
    assert box.git("config", "synapse.seen", cwd=mounted.rename(box.cwd / "on-host")).out == ""


def test_the_host_stays_bound_however_often_the_container_is_rebuilt(tmp_path):
    host, container = ({"XDG_STATE_HOME": str(tmp_path / name)} for name in ("host", "container"))
    checkout_ids.bind(container, str(tmp_path), "first")
    checkout_ids.bind(host, str(tmp_path), "host")
    for number in range(20):
        checkout_ids.bind(container, str(tmp_path), str(number))
    assert checkout_ids.read(str(tmp_path)).hub_id == "19"
    assert len(checkout_ids.bindings(str(tmp_path))) < 10
    (tmp_path / "host/synapse-git").mkdir(parents=True)
    assert checkout_ids.read(str(tmp_path)).hub_id == "host"


def test_the_advice_for_a_deleted_worktree_spares_those_of_the_container(tmp_path):
    sides = Sides(tmp_path)
    with sides.enter("container") as container:
        for place in (["trees/one"], ["--lock", "trees/locked"], ["../beside"]):
            container.done("git", "worktree", "add", "-q", *place)
    with sides.enter("host") as host:
        common_dir, deleted = str(host.cwd / ".git"), host.home / "it's/one"
        host.done("git", "worktree", "add", "-q", "--detach", deleted)
        shutil.rmtree(deleted)
        assert len(unseen_worktrees.of(common_dir)) == 4
        (one,) = [one for one in unseen_worktrees.of(common_dir) if one.found_at and not one.is_locked]
        assert one.found_at == str(host.cwd / "trees/one")
        assert "git worktree" not in unseen_worktrees.advice(common_dir, one.recorded)
        host.done("sh", "-c", unseen_worktrees.advice(common_dir, str(deleted)).rpartition(": ")[2])
        assert len(unseen_worktrees.of(common_dir)) == 3
    with sides.enter("container") as container:
        for place in ("trees/one", "../beside"):
            container.done("git", "-C", place, "status")
