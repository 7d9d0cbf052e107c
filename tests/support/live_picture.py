"""``python -m tests.support.live_picture``: run ``status --watch`` in a terminal, and draw it as ``docs/live.svg``."""

import tempfile
from pathlib import Path

from tests.support import recording, shop
from tests.support.box import Box
from tests.support.live_terminal import live_view

PICTURE = recording.PICTURE.with_name("live.svg")
_HOME = "\x1b[H"


def main() -> None:
    with tempfile.TemporaryDirectory(prefix="picture-") as folder, Box(Path(folder)) as box:
        coupons, *_ = shop.four_worktrees(box)
        coupons.event("Stop", last_assistant_message="Coupons now lower the total, and a test covers it.")
        with live_view(box, COLUMNS="110", LINES="34", TERM="xterm-256color", NO_COLOR="") as type_until:
            type_until("", "3 things need you")
            type_until("kk", "Turn 3")
            type_until("\tjjjj", "the total, 1–")
            type_until("\t\t" + "j" * 15 + "m", "Comment for")
            shown = type_until("Round once, when the invoice is printed\n", "send 1 comment")
            shown += type_until("", " land")
    frame = shown.rpartition(_HOME)[2].replace("\r", "")
    PICTURE.write_text(recording.draw(frame), encoding="utf-8")


if __name__ == "__main__":
    main()
