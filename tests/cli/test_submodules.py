"""Commits in a submodule are checked against the superproject's claims, so submodules get the hooks too."""

from pathlib import Path

import pytest

from tests.support.box import Box
from tests.support.hooking import allowed, claim, picture, refused


@pytest.fixture
def box(shared_box: Box) -> Box:
    """The account that the tests of this module share."""
    return shared_box


@pytest.fixture
def nest(box: Box) -> Path:
    """A repository without the hooks. It has a submodule, which has a submodule of its own."""
    innermost, inner = box.init("innermost"), box.init("inner")
    box.cwd = box.init("outer")
    _add(box, innermost, "deep er", inner)
    box.done("git", "commit", "-qm", "deeper", cwd=inner)
    _add(box, inner, "lib", box.cwd)
    box.done("git", "-c", "protocol.file.allow=always", "submodule", "--quiet", "update", "--init", "--recursive")
    box.done("git", "commit", "-qm", "lib")
    return box.cwd


def _add(box: Box, source: Path, name: str, cwd: Path) -> None:
    box.done("git", "-c", "protocol.file.allow=always", "submodule", "--quiet", "add", source, name, cwd=cwd)


def test_install_and_uninstall_include_nested_submodules(box: Box, nest: Path) -> None:
    """A file that is claimed in the superproject cannot be committed inside a submodule, at any depth."""
    before = _hooks(nest)
    told = allowed(box.synapse("install")).out
    assert "lib" in told and "lib/deep er" in told
    claim(box, "ana", "lib/src/a.py", "lib/deep er/docs")
    for place, path in ((nest / "lib", "src/a.py"), (nest / "lib/deep er", "docs/guide.md")):
        box.write(path, cwd=place)
        refused(box.git("commit", "-qam", "x", agent="ben", cwd=place), path)
    assert f"the hooks are in {nest}/lib/deep er" in allowed(box.synapse("doctor")).out
    assert set(allowed(box.synapse("uninstall", "--json")).json()["submodules"]) == {"lib", "lib/deep er"}
    assert _hooks(nest) == before


def _hooks(root: Path) -> dict[str, tuple[str, str]]:
    return {
        path: value for path, value in picture(root / ".git").items() if path.startswith("hooks") or path == "config"
    }


def test_doctor_reports_and_fixes_a_submodule_added_later(box: Box, nest: Path) -> None:
    """The new submodule has no hooks, so its commits are unchecked until `doctor --fix` installs them."""
    allowed(box.synapse("install"))
    claim(box, "ana", "late/src")
    _add(box, nest.parent / "innermost", "late", nest)
    told = box.synapse("doctor")
    assert told.code == 1 and f"no hooks in the submodule {nest}/late" in told.out, told.text
    assert f"fixed: no hooks in the submodule {nest}/late" in allowed(box.synapse("doctor", "--fix")).out
    box.write("src/a.py", cwd=nest / "late")
    refused(box.git("commit", "-qam", "x", agent="ben", cwd=nest / "late"), "src/a.py")
