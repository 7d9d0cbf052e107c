"""Compare ``synapse-git land`` as a whole process with the equivalent Git commands."""

import itertools

from tests.bench.measure import Row, medians, process
from tests.support.box import PROGRAMS, Box

ROUNDS = 15
FILES = 2000
ALLOWED_MS = 300.0
BY_HAND = "git rebase -q main && sh -c true && git -C ../land merge -q --ff-only --no-overwrite-ignore topic"


def rows(box: Box) -> list[Row]:
    """Rebase one commit and land it in main's checkout. Both variants are guarded, and the test command is `true`."""
    main = box.cwd = box.init("land")
    topic = main.parent / "topic"
    for number in range(FILES):
        box.write(f"src/{number % 40}/{number}.py", f"{number}\n")
    box.done("sh", "-ec", "git add .; git commit -qm files; git worktree add -q ../topic")
    box.done("git", "config", "synapse.land.test", "true")
    box.done("synapse-git", "install")
    numbers = itertools.count()

    def diverge() -> None:
        for root in (main, topic):
            box.write(f"new/file-{next(numbers)}.py", cwd=root)
            box.done("sh", "-ec", "git add new; git commit -qm new", cwd=root)

    actions = {
        "land": process([PROGRAMS / "synapse-git", "land"], box.env, topic),
        "by hand": process(["sh", "-c", BY_HAND], box.env, topic),
    }
    found = medians(actions, ROUNDS, dict.fromkeys(actions, diverge))
    floor_ms = found["by hand"] * 1e3
    what = f"`synapse-git land`, {FILES:,} files; goal: by hand plus {ALLOWED_MS:.0f} ms"
    return [Row(what, found["land"] * 1e3, floor_ms, round(1 + ALLOWED_MS / floor_ms, 2))]
