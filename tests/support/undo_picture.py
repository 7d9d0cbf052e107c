"""``python -m tests.support.undo_picture``: undo a turn beside the user's edit, and draw it as ``docs/undo.svg``."""

import tempfile
from pathlib import Path

from tests.support import checkout, recording
from tests.support.box import Box

PICTURE = recording.PICTURE.with_name("undo.svg")
_WORK = """
. "$0" && new_shop && pwd
prompt claude-1 'Remember the login'
edit claude-1 shop.py 'login()' 'login(remember)'
_hook Stop claude-1 '"stop_hook_active": false'
perl -pi -e 's/search\\(/search(query/' shop.py
"""
_REMARKS = {
    "def login(remember): ...": "\x1b[31m← your agent's last turn",
    "def login(): ...": "\x1b[31m← taken back",
    "def search(query): ...": "\x1b[32m← your own edit",
}


def play(box):
    """The lines of the picture: real commands and their output, with remarks beside the changed lines."""
    printed = box.done("bash", "-ec", _WORK, checkout.ROOT / "docs/examples.sh", env={"TMPDIR": str(box.home)})
    shop = Path(printed.splitlines()[0])
    lines = []
    for command in ("grep def shop.py", "synapse-git undo", "grep def shop.py"):
        lines.append(f"\x1b[1m$ {command}")
        for line in box.done(*command.split(), cwd=shop).splitlines():
            lines.append(f"{line:28}{_REMARKS.get(line, '')}".rstrip())
    return lines


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="picture-") as folder, Box(Path(folder)) as account:
        PICTURE.write_text(recording.draw("\n".join(play(account))), encoding="utf-8")
