"""The kinds of repository and team that a day is played in.

`ROWS` lists the settings, such as the branching model and the kind of clone. A seed draws one value for each.
"""

import enum
import random
from typing import NamedTuple


class Mix(enum.Enum):
    """The set of steps that a day draws from.

    Do not add new steps to ``BASIC``, so that its seeds keep playing the same days.
    """

    ORDINARY = "ordinary"
    VARIED = "varied"
    BASIC = "basic"


class Flow(NamedTuple):
    """``bases``: the long-lived branches, main first. ``remote``: the name of the remote that has them."""

    bases: tuple[str, ...] = ("main",)
    remote: str = "origin"
    stacks: bool = False


class Attributes(NamedTuple):
    """What ``.gitattributes`` says of ``*.txt``, the configuration that this needs, and how editors end those lines."""

    rule: str = ""
    config: str = ""
    line_end: str = "\n"


class Layout(NamedTuple):
    """``start``: the command that starts a branch."""

    start: str
    submodule: bool = False


_LFS = """[filter "lfs"]
clean = git-lfs clean -- %f
smudge = git-lfs smudge -- %f
process = git-lfs filter-process
required = true
"""
_WORKTREE = "git worktree add -q {track} -b {name} ../{name} {start}"

FLOWS = {
    "main alone": Flow(),
    "git-flow": Flow(bases=("main", "develop")),
    "release branches": Flow(bases=("main", "release/1.0", "release/2.0")),
    "a fork": Flow(remote="upstream"),
    "stacks": Flow(stacks=True),
}
CLONES = {
    "full": "",
    "shallow": "--depth 1 --no-single-branch",
    "blobless": "--filter=blob:none",
    "treeless": "--filter=tree:0",
}
ATTRIBUTES = {
    "none": Attributes(),
    "CRLF": Attributes("text eol=crlf", line_end="\r\n"),
    "LFS": Attributes("filter=lfs diff=lfs merge=lfs -text", _LFS),
    "a merge driver": Attributes("merge=lines", '[merge "lines"]\ndriver = git merge-file %A %O %B\n'),
    "-merge": Attributes("-merge"),
    "a clean filter": Attributes("filter=trim", "[filter \"trim\"]\nclean = sed 's/ *$//'\n", line_end=" \n"),
}
LAYOUTS = {
    "one clone": Layout("git switch -q {track} -c {name} {start}"),
    "worktrees": Layout(_WORKTREE),
    "detached worktrees": Layout("git worktree add -q --detach ../{name} {start}"),
    "a submodule": Layout(_WORKTREE, submodule=True),
}
AGENTS = {"one": 1, "two": 2, "three": 3}
MACHINES = {"alone": ("ann",), "a team": ("ann", "bob")}

# The first value of each row is the ordinary one.
ROWS = {
    "flow": FLOWS,
    "clone": CLONES,
    "attributes": ATTRIBUTES,
    "layout": LAYOUTS,
    "agents": AGENTS,
    "machines": MACHINES,
}


class World(NamedTuple):
    """``names``: the name of each row's value. The other fields are those values."""

    mix: Mix
    names: dict[str, str]
    flow: Flow
    clone: str
    attributes: Attributes
    layout: Layout
    agents: int
    machines: tuple[str, ...]

    def line_end(self, path: str) -> str:
        return self.attributes.line_end if path.endswith(".txt") else "\n"

    def __str__(self) -> str:
        return "; ".join(f"{row}: {name}" for row, name in self.names.items())


def draw(seed: int, *, basic: bool = False) -> World:
    """Return the world of a seed. Unless ``basic`` is set, even seeds are ordinary days and odd ones are varied.

    Each row has its own random generator, so a new row or value does not change the other rows of a seed.
    """
    names = {row: random.Random(f"{seed} {row}").choice(list(values)) for row, values in ROWS.items()}
    if basic:
        mix = Mix.BASIC
    elif seed % 2:
        mix = Mix.VARIED
    else:
        mix = Mix.ORDINARY
        names = {row: next(iter(values)) for row, values in ROWS.items()}
        names["agents"] = random.Random(f"{seed} agents").choice(("one", "one", "two"))
    return World(mix, names, **{row: ROWS[row][name] for row, name in names.items()})
