"""A test's box is isolated from the developer's account."""

import os

from tests.support.box import Box


def test_a_box_cannot_reach_the_desktop(box, tmp_path, monkeypatch):
    notifier = box.write("bin/notify-send", "#!/bin/sh\necho shown\n")
    notifier.chmod(0o755)
    monkeypatch.setenv("PATH", f"{notifier.parent}:{os.environ['PATH']}")
    with Box(tmp_path / "developer") as isolated:
        assert isolated.done("sh", "-c", "notify-send text") == ""
