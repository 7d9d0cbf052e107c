"""Generate random shell commands that write, move and delete files, and the uncommitted work that they start from."""

import itertools

COMMITTED = ("a", "b", "c", "d/x", "d/y")
NAMES = (*COMMITTED, "d", "e", "e/x", "a/x", "m", "n")
EARLIER_WORK = (
    "echo unstaged >>a",
    "echo staged >>b; git add b",
    "echo half staged >>d/x; git add d/x; echo half unstaged >>d/x",
    "seq -f 'untracked %g' 4 >notes",
    ": >empty",
    "seq -f 'added %g' 4 >added; git add added",
    r"printf '\0picture' >picture",
    "rm c",
    "git mv d/y renamed",
)


class Player:
    """Generates random commands that are known to succeed.

    Each command is first run in a copy of the checkout, so that several can be joined in one call.
    """

    def __init__(self, checkout, choose):
        self.box, self.choose = checkout.box, choose
        self.copy = checkout.root.parent / "rehearsal"
        checkout.sh(f"cp -a . {self.copy}")
        self.numbers = itertools.count()

    def call(self):
        """Return one to three working commands, joined by `&&`."""
        return " && ".join(self.working_command() for _ in range(self.choose.choice((1, 1, 1, 2, 3))))

    def working_command(self):
        while True:
            command = self.command()
            if self.box.run("sh", "-c", command, cwd=self.copy).code == 0:
                return command

    def command(self):
        present = sorted(str(path.relative_to(self.copy)) for path in self.copy.rglob("*") if ".git" not in path.parts)
        old = self.choose.choice(present or NAMES)
        other = self.choose.choice([*present, *NAMES])
        free = self.choose.choice([name for name in NAMES if name not in present] or NAMES)
        number = next(self.numbers)
        return self.choose.choice(
            (
                f"mv {old} {free}",
                f"mv {old} {free}",
                f"git mv {old} {free}",
                f"git mv {old} {free}",
                f"mv {old} {other}",
                f"git mv -f {old} {other}",
                f"cp {old} {other}",
                f"rm -r {old}",
                f"git rm -qrf {old}",
                f"echo line {number} >>{old}",
                f"seq -f 'written {number} %g' 3 >{other}",
                f"seq -f 'written {number} %g' 3 >{free}",
                f": >{other}",
                f"mkdir {free} && echo inner {number} >{free}/x",
            )
        )
