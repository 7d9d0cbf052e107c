"""Path patterns in the settings match the same paths as Git's ignore patterns."""

from synapse_git.history import sharing
from synapse_git.history.storage.selection import Patterns, RecordingRules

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
