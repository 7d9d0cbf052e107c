"""People and agents edit, add, move and delete files, and throw changes away."""

from pathlib import Path

from tests.simulated_days import marks
from tests.simulated_days.day import Day
from tests.simulated_days.facts import Act, Actor, Kind
from tests.simulated_days.project import SUBMODULE
from tests.simulated_days.session import Edit, Session
from tests.simulated_days.steps.drawing import Impossible, Theme, a_worktree, an_agent, one_of, somebody, step
from tests.simulated_days.worlds import Mix

_MIN_FILES = 3
_DISCARDS = (
    "git checkout -- {path}",
    "git reset -q --hard",
    "git restore .",
    "git clean -fdq",
    "git stash -q && git stash drop -q",
    "cp .env.example .env",
)
# A guard cannot tell from the command line what these do.
_SCRIPTS = (
    """perl -e 'system "git", "checkout", "-q", "--", "."'""",
    """perl -e 'system "git", "reset", "-q", "--hard"'""",
    """perl -e 'system "git", "clean", "-fdq"'""",
)


@step(4, Theme.CHECKOUT, Theme.MERGING)
def edit(day: Day) -> None:
    worktree = a_worktree(day)
    change_a_line(day, somebody(day, worktree), worktree.root)


@step(4, Theme.CHECKOUT)
def edit_by_hand(day: Day) -> None:
    worktree = a_worktree(day)
    change_a_line(day, worktree.machine, worktree.root)


@step(3, Theme.CHECKOUT)
def add_move_or_delete(day: Day) -> None:
    worktree = a_worktree(day)
    change = day.dice.choice((add_a_file, move_a_file, move_a_file, delete_a_file))
    change(day, somebody(day, worktree), worktree.root)


@step(1)
def keep_private_notes(day: Day) -> None:
    """The user writes a line into an ignored file, or into a file inside the submodule."""
    worktree = a_worktree(day)
    path = f"{SUBMODULE}/notes" if day.world.layout.submodule else ".env"
    line = f"KEY_{day.number()}={new_mark(day, worktree.machine)}"
    day.run(worktree.machine, worktree.root, f"echo {line} >> {path}", Kind.EDIT)


@step(2, Theme.MERGING)
def run_a_notebook(day: Day) -> None:
    """Imitate a notebook's output: write trailing blanks, which the clean filter keeps out of Git.

    Their number differs each time.
    """
    if "filter=trim" not in day.world.attributes.rule:
        raise Impossible
    worktree = a_worktree(day)
    path = one_of(day, [path for path in _sources(worktree.root) if path.endswith(".txt")])
    command = f"""perl -pi -e 's/ *$/" " x {day.number()}/e if $. == 1' {path}"""
    day.run(somebody(day, worktree), worktree.root, command, Kind.EDIT)


@step(1, Theme.CHECKOUT)
def discard(day: Day) -> None:
    worktree = a_worktree(day)
    command = day.dice.choice(_DISCARDS).format(path=one_of(day, _sources(worktree.root)))
    day.run(somebody(day, worktree), worktree.root, command, Kind.DISCARD)


@step(4, Theme.CHECKOUT)
def run_a_careless_script(day: Day) -> None:
    worktree = a_worktree(day, lambda one: one.marks - day.oracle.marks(one.head))
    session = an_agent(day, worktree)
    if not session:
        raise Impossible
    day.run(session, worktree.root, day.dice.choice(_SCRIPTS), Kind.DISCARD)


@step(4, Theme.CHECKOUT, basic=False)
def use_a_name_again(day: Day) -> None:
    """A file is moved aside. Then it comes back, or another file or a new one takes its name."""
    worktree = a_worktree(day)
    actor, root = somebody(day, worktree), worktree.root
    path = a_file(day, root)
    program = day.dice.choice(("git mv", "mv"))
    if not day.run(actor, root, f"{program} {path} src/to{day.number()}{Path(path).suffix}", Kind.EDIT).succeeded:
        return
    if day.chance(0.3):
        _replace(day, actor, root, path, "", new_line(day, actor, path))
    else:
        other = one_of(day, [name for name in _sources(root) if name.endswith(Path(path).suffix)])
        day.run(actor, root, f"{program} {other} {path}", Kind.EDIT)


def change_something(day: Day, actor: Actor, root: Path) -> None:
    changes = (change_a_line, add_a_file, move_a_file, delete_a_file)
    [change] = day.dice.choices(changes, weights=(11, 3, 2, 4))
    change(day, actor, root)


def change_a_line(day: Day, actor: Actor, root: Path) -> None:
    _replace(day, actor, root, *a_change(day, actor, root))


def a_change(day: Day, actor: Actor, root: Path, path: str = "") -> tuple[str, str, str]:
    """Draw an edit as ``(path, old line, new text)``. It adds text above the line, replaces it or removes it."""
    path = path or _a_busy_one(day, _sources(root))
    lines = (root / path).read_bytes().decode().splitlines(keepends=True)
    old = _a_busy_one(day, [line for line in lines if marks.find(line) and lines.count(line) == 1])
    text = new_line(day, actor, path)
    if day.world.mix is not Mix.BASIC and day.chance(0.4):
        end = day.world.line_end(path)
        text += day.dice.choice(("", "", end, marks.COMMON_LINE + end)) + new_line(day, actor, path)
    [new] = day.dice.choices((text + old, text, ""), weights=(6, 3, 1))
    return path, old, new


def add_a_file(day: Day, actor: Actor, root: Path) -> None:
    path = f"src/work{day.number()}{day.dice.choice(('.py', '.txt'))}"
    text = "".join(new_line(day, actor, path) for _ in range(3))
    _replace(day, actor, root, path, "", text)


def move_a_file(day: Day, actor: Actor, root: Path) -> None:
    path = _a_busy_one(day, _sources(root))
    program = day.dice.choice(("git mv", "mv"))
    day.run(actor, root, f"{program} {path} src/to{day.number()}{Path(path).suffix}", Kind.EDIT)


def delete_a_file(day: Day, actor: Actor, root: Path) -> None:
    sources = _sources(root)
    if len(sources) < _MIN_FILES:
        add_a_file(day, actor, root)
    else:
        day.run(actor, root, f"rm {_a_busy_one(day, sources)}", Kind.EDIT)


def _replace(day: Day, actor: Actor, root: Path, path: str, old: str, new: str) -> None:
    """Have the actor replace ``old`` by ``new``. An agent mostly uses its edit tool, and otherwise the shell."""
    if isinstance(actor, Session) and day.chance(0.7):
        use_the_edit_tool(day, actor, path, old, new)
    else:
        day.run(actor, root, as_command(path, old, new), Kind.EDIT)


def use_the_edit_tool(day: Day, session: Session, path: str, old: str, new: str) -> Act:
    shown = f"Edit {path} {old!r} {new!r}"
    tool = session.edit_tool(Edit(path, old, new))
    return day.perform(session, session.root, shown, Kind.EDIT, lambda answer: session.call(tool, answer))


def as_command(path: str, old: str, new: str) -> str:
    """The shell command that replaces the line ``old``, or writes the whole file if that is empty."""
    if not old:
        return f"mkdir -p src && printf '{_escaped(new)}' > {path}"
    script = f"s/^{old.split()[0]} .*\\n/{_escaped(new).replace(_escaped(old), '$&')}/"
    return f"perl -pi -e '{script}' {path}"


def a_file(day: Day, root: Path) -> str:
    return _a_busy_one(day, _sources(root))


def _a_busy_one(day: Day, choices: list[str]) -> str:
    """Draw a file or a line. At least half of the draws give the last one, so that changes collide."""
    return one_of(day, choices[-1:] if day.chance(0.5) else choices)


def _sources(root: Path) -> list[str]:
    files = (*root.glob("src/*.py"), *root.glob("src/*.txt"))
    return sorted(f"src/{file.name}" for file in files)


def new_line(day: Day, actor: Actor, path: str) -> str:
    """Return a line with a new mark. Some lack a space after the comma, so that the formatter changes them."""
    line = marks.line(new_mark(day, actor))
    if day.world.mix is not Mix.BASIC and path.endswith(".py") and day.chance(0.4):
        line = line.replace(", ", ",")
    return line + day.world.line_end(path)


def new_mark(day: Day, actor: Actor) -> str:
    return f"{actor.name}_{day.number():04}"


def _escaped(text: str) -> str:
    return text.replace("\r", r"\r").replace("\n", r"\n")
