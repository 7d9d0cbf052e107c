"""`doctor` warns about a pattern that matches less than in 0.7.0, where `*` also matched slashes."""

from fnmatch import fnmatchcase

import pytest

from synapse_git.history.storage.selection import Patterns, across_directories


@pytest.mark.parametrize("pattern", ["web/*/gen", "*/gen", "web/*.js", "web/ui*/gen", "web/u*n", "/*.js", "*/*/gen"])
def test_the_suggested_patterns_match_what_the_old_pattern_matched(pattern):
    paths = ["web/gen", "web/ui/gen", "web/ui/deep/gen", "web/union", "a.js", "web/a.js", "web/ui/a.js"]
    matched = [path for path in paths if fnmatchcase(path, pattern.lstrip("/"))]
    assert not all(map(Patterns.of([pattern]).covers, matched))
    wider = across_directories(pattern)
    assert all(map(Patterns.of(wider).covers, matched))
    assert not Patterns.of(wider).covers("web/ui/source.ts")
    for spelling in wider:
        assert set(across_directories(spelling)) <= set(wider)


def test_doctor_warns_only_about_patterns_that_now_match_less(box):
    box.cwd = box.init()
    box.done("git", "config", "synapse.history.rebuildable", "web/*/gen, *.out out/* web/**/tmp cache*/")
    box.done("git", "config", "synapse.guard.share", "docs/*.md !keys/*.pem")
    printed = box.done("sh", "-c", "synapse-git doctor 2>&1 || true")
    assert printed.count("matched more") == 2
    assert "web/**/gen" in printed and "docs/**/*.md" in printed
