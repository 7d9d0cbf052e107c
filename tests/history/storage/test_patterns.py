"""Path patterns in the settings match the same paths as Git's ignore patterns."""

import pytest

from synapse_git.history import sharing
from synapse_git.history.storage.selection import Patterns, RecordingRules
from synapse_git.isolation.environment import ignored_files

PATHS = ["a/b.json", "a/c/b.json", "x/a/b.json", "x/y/a/c/d", "[id].ts", "i.ts"]


def test_patterns_cover_what_git_ignores(box):
    box.cwd = box.init("patterns")
    for pattern in ("a/*.json", "**/a/**/b.json", "/a", "c/", r"\[id\].ts", "[^a].ts", "*/a", "a\\"):
        box.write(".gitignore", pattern)
        ignored = box.git("check-ignore", *PATHS).out.split()
        assert [*filter(Patterns.of([pattern]).covers, PATHS)] == ignored, pattern


def test_an_excluded_pattern_also_covers_deeper_files(box):
    box.cwd = box.init("patterns")
    box.done("git", "config", "synapse.history.exclude", "a/*.json")
    assert [*filter(RecordingRules.read(str(box.cwd)).excluded.covers, PATHS)] == PATHS[:2]


def test_paths_that_a_pattern_protected_in_earlier_releases_stay_protected(box):
    box.cwd = box.init("patterns")
    for pattern in ("config/*.yml", "config/secret*.yml", "config/**.yml", "conf*/db.yml"):
        box.done("git", "config", "synapse.history.exclude", pattern)
        assert RecordingRules.read(str(box.cwd)).excluded.covers("config/secrets/db.yml"), pattern
        (exception,) = sharing.parse([f"!{pattern}"])
        assert exception.applies_to("config/secrets/db.yml"), pattern


@pytest.fixture
def shop(box, monkeypatch):
    """A checkout in the home directory, a symbolic link to it, and its linked worktree."""
    home = box.init("home/shop [1]").parent
    box.cwd = home / "shop [1]"
    monkeypatch.setenv("HOME", str(home))
    (home / "link").symlink_to(box.cwd)
    box.done("sh", "-ec", "git commit -q --allow-empty -m start; git worktree add -q ../fix")
    return box.cwd


@pytest.mark.parametrize("pattern", ["{root}/a/", "~/link/a", "~/shop [1]/a/**", "~/sh*/a", "~/link/a/*"])
def test_an_absolute_pattern_applies_in_the_checkout_and_its_worktrees(box, shop, pattern):
    pattern = pattern.format(root=shop)
    box.done("git", "config", "synapse.history.exclude", pattern)
    box.done("git", "config", "synapse.history.rebuildable", pattern)
    for root in (str(shop), str(shop.with_name("fix"))):
        rules = RecordingRules.read(root)
        assert [*filter(rules.excluded.covers, PATHS)] == PATHS[:2]
        assert [*filter(rules.rebuildable.covers, PATHS)] == PATHS[:2]
        exceptions = sharing.parse([f"!{pattern}"], root)
        assert [
            path for path in PATHS if any(rule.applies_to(path) and not rule.shares for rule in exceptions)
        ] == PATHS[:2]


def test_the_path_of_the_checkout_excludes_all_of_it(box, shop):
    box.done("git", "config", "synapse.history.exclude", str(shop))
    assert all(map(RecordingRules.read(str(shop)).excluded.covers, PATHS))


def test_a_path_elsewhere_and_a_top_folders_name_exclude_nothing(box, shop):
    top = shop.parts[1]
    for pattern in ("~/other/a", f"/{top}", f"/{top}/", f"/{top}/*", f"/{top}/**"):
        box.done("git", "config", "synapse.history.exclude", pattern)
        assert not any(map(RecordingRules.read(str(shop)).excluded.covers, PATHS)), pattern


@pytest.mark.parametrize("pattern", ["./a/*", "{root}/a/*", "/a/*"])
def test_worktreeinclude_takes_paths_comments_and_exceptions(box, shop, pattern):
    for path in PATHS:
        box.write(path)
    box.write(".worktreeinclude", f"# i.ts\r\n\r\n{pattern.format(root=shop)} \r\n!./a/b.json\r\n./x/y/\n")
    assert ignored_files.listed_for_copies(str(shop)) == ["a/c/b.json", "x/y/a/c/d"]
