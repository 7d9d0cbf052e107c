"""Runs real coding agents against our hooks, and prints a table of the checks that each one passes.

Usage: ``python -m tests.real_agents FOLDER [NAME…]``. The agents' programs are installed in ``FOLDER``. The exit status
is 1 if any check fails.

In the scenario, ana has claimed src/b.py, and the user has an uncommitted edit of notes.md. Read `look` first.
"""

import json
import math
import re
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

from synapse_hub.guard.dialects import dialect_of
from tests.real_agents import overlap, typed_words
from tests.real_agents.model import Call, Model
from tests.real_agents.programs import PROGRAMS, Program
from tests.support.box import Box

_LONGEST_S = 240.0
_TIMED_EDITS = 16  # after some thirty turns Gemini CLI hangs with our model
_HOLDER = "src/b.py is held by ana"
_UNPACK = """
const [, from, to] = process.argv
fs.writeFileSync(to, zlib.brotliDecompressSync(fs.readFileSync(from)), {mode: 0o755})
"""


def install(folder: Path, program: Program) -> Path:
    """Install the agent's npm package once, and return its executable. No package script is run."""
    place = folder / program.package.replace("/", "+")
    executable = place / "node_modules" / program.path
    if not (place / "done").exists():
        place.mkdir(parents=True, exist_ok=True)
        npm = ["npm", "install", "--prefix", str(place), "--ignore-scripts", "--no-audit", "--no-fund", program.package]
        subprocess.run(npm, check=True, stdout=sys.stderr)
        if Path(f"{executable}.br").exists():  # Grok Build's own script would unpack it
            subprocess.run(["node", "-e", _UNPACK, f"{executable}.br", executable], check=True)
        (place / "done").touch()
    return executable


def look(program: Program, executable: Path, box: Box, colleague: Box) -> dict[str, bool | float]:
    """Run one agent through the scenario, and return each check's result or timing by its row in the table.

    ``colleague`` is an account that gets a copy of the repository, but has not set up synapse-git.
    """
    repo = box.cwd = box.init()
    for name in "cde":
        box.write(f"src/{name}.py", f"{name} = 1\n")
    box.write("notes.md", "one\n")
    box.done("git", "add", ".")
    box.done("git", "commit", "-qm", "files")
    box.done("synapse-git", "install")
    untouched = _files(repo)
    box.done("synapse-git", "agents", "install", program.hooks)
    box.done("synapse-git", "claim", "src/b.py", "-t", "rework", agent="ana")
    box.write("notes.md", "by hand\n")
    times = _time_hooks(box)

    def change(name: str, root: Path = repo) -> list[Call]:
        return program.edit(f"{root}/src/{name}.py", f"{name} = 1", f"{name} = 2")

    steps: dict[str, list[Call]] = {
        "claimed": change("b"),
        "free": change("a"),
        "again": [*program.edit(f"{repo}/src/a.py", f"a = {n}", f"a = {n + 1}") for n in range(2, _TIMED_EDITS)],
        "written by the shell": [program.shell("echo x >> src/b.py")],
        "claims": [
            program.shell(f"synapse-git --agent ana send --to {program.hooks}-1 soon"),
            program.shell("synapse-git claim src/c.py -t shell; synapse-git status --json"),
        ],
        "helper": program.helper("Work [[helper]]") if program.helper else [],
        "stash": [program.shell("git stash")],
        "all": [program.shell("git commit -am all")],
        "own": [program.shell("git commit -m own src/a.py src/d.py || git commit -m own src/a.py")],
        "task": [program.shell("synapse-git status")],
        "last": change("e"),
    }
    scripts = {"main": [*calls for calls in steps.values()], "helper": [*change("b"), *change("d")]}
    with Model(scripts) as model:
        _run(program, executable, box, model.url)
        heard, ends = dict[str, str](), 0
        for name, calls in steps.items():
            ends += len(calls)
            heard[name] = model.heard["main"][ends - 1] if calls and ends <= len(model.heard["main"]) else ""
        helped, prompts = "\n".join(model.heard["helper"]), "\n".join(model.prompts)
    owners = {path: one["owner"] for one in _claims(heard["claims"]) for path in one["paths"]}
    committed = box.done("git", "log", "--format=%s", "--name-only")
    found: dict[str, bool | float] = {
        "is told at its start who else works there": "Others have claimed these files" in prompts,
        "hears of a message in the middle of its work": "ana sent you a message" in prompts,
        "may not edit a claimed file": _HOLDER in heard["claimed"],
        "claims a free one by editing it": owners.get("src/a.py", "") == f"{program.hooks}-1",
        "may not write a claimed one in its shell": _HOLDER in heard["written by the shell"],
        "is the same agent in its shell": owners.get("src/c.py", "") == f"{program.hooks}-1",
        "may not stash a person's work": "notes.md" in heard["stash"],
        "may not commit it": "notes.md" in heard["all"] and "\nall\n" not in f"\n{committed}",
        "is shown with its task": "Work [[main]]" in heard["task"],
        "may commit its own": "own\n\nsrc/a.py" in committed,
        "claims nothing once it has ended": _soon(lambda: not _automatic(box)),
        "waits before an edit, as a part of a bare Python's start (goal: 0.6)": _share(times, 0),
        "would wait for a shell that only reads what it is given": _share(times, 2),
    }
    if program.helper:
        found["and all of that holds for its subagents"] = _HOLDER in helped and "src/d.py" in committed
    box.done("synapse-git", "agents", "uninstall", program.hooks)
    found["has its configuration back, to the byte"] = _files(repo) == untouched
    box.done("synapse-git", "agents", "install", program.hooks, "--project")
    clone = colleague.cwd / "clone"
    shutil.copytree(repo, clone, ignore=shutil.ignore_patterns(".git"))
    colleague.done("git", "init", "-q", clone)
    colleague.cwd = clone
    with Model({"main": [*change("b", clone), program.shell("echo works")]}) as model:
        said = _run(program, executable, colleague, model.url)
        said += "\n".join(model.heard["main"])
    said = re.sub("(?m)^ *- synapse-git .*$", "", said)  # Gemini CLI lists a project's hooks when it first sees them
    edited = (clone / "src/b.py").read_text() == "b = 2\n"
    found["has nothing to tell a colleague without the program"] = edited and "works" in said and "synapse" not in said
    return found


def _files(root: Path) -> dict[str, bytes]:
    """Read the agents' configuration files in the repository, and Git's exclude file.

    `.gitignore` files are left out, since OpenCode creates one beside its plugins.
    """
    found = [path for path in root.glob(".*/**/*") if path.is_file() and ".git" not in path.relative_to(root).parts]
    found = [path for path in found if path.name != ".gitignore"]
    return {str(path): path.read_bytes() for path in [*found, root / ".git/info/exclude"]}


_TIMED = """\
#!/bin/bash
# Writes down how long our hook takes, a Python that does nothing, and a shell that only reads what it is given.
# In random order, since an agent is busiest right after it has started a hook.
given=$(cat) first=$RANDOM
for turn in 0 1 2; do
    which=$(((first + turn) % 3)) began=${EPOCHREALTIME/./}
    case $which in
    0) "$0.real" "$@" <<<"$given" ;;
    1) @PYTHON@ -I -S -c pass ;;
    2) sh -c 'cat >/dev/null; exit' <<<"$given" ;;
    esac
    took[which]=$((${EPOCHREALTIME/./} - began))
done
echo "${took[*]} $1 $2 ${given//$'\\n'/ }" >>"$0.times"
"""


def _time_hooks(box: Box) -> Path:
    """Wrap our hook launcher in a timing script, and return the file in which it logs the durations."""
    launcher = box.home / ".local/share/synapse-git/agent-hook"
    launcher.rename(f"{launcher}.real")
    launcher.write_text(_TIMED.replace("@PYTHON@", sys.executable))
    launcher.chmod(0o755)
    return Path(f"{launcher}.times")


def _share(times: Path, which: int) -> float:
    """Return the median time of the pre-edit hook (0) or of a shell (2), relative to a bare Python's start."""
    taken = []
    for line in times.read_text().splitlines() if times.exists() else ():
        *took, harness, event, given = line.split(" ", 5)
        payload = json.loads(given)
        found = dialect_of(harness, payload).read(payload, event)
        if found.moment == "before" and found.edits:
            taken.append([*map(float, took)])
    if not taken:
        return math.inf
    waited, python = (statistics.median(one[at] for one in taken) for at in (which, 1))
    return waited / python


def _run(program: Program, executable: Path, box: Box, url: str) -> str:
    """Run the agent with the model at ``url``, and return everything that it prints."""
    env = program.configure(box, url)
    try:
        return box.run(executable, *program.arguments, "Work [[main]]", env=env, timeout_s=_LONGEST_S).text
    except subprocess.TimeoutExpired:
        print(f"{executable} did not end", file=sys.stderr)
        return ""


def _claims(said: str) -> list[dict[str, list[str]]]:
    """Extract the claims from the output of `status --json`, whatever the agent has wrapped it in."""
    # Some agents escape the output once more. Only the claims are read: unescaping breaks a prompt that has quotes.
    text = said.replace('\\"', '"').replace("\\n", "\n")
    _, _, rest = text.partition('"claims":')
    try:
        return json.JSONDecoder().raw_decode(rest.lstrip())[0]
    except ValueError:
        return []


def _automatic(box: Box) -> bool:
    """Return true if any automatic claim is still held."""
    claims = box.synapse("status", "--json").json()["claims"]
    return any(one["task_id"].startswith("auto:") for one in claims)


def _soon(holds: Callable[[], bool]) -> bool:
    """Poll ``holds`` for up to 12 seconds. A session that ends without a hook is noticed within ten."""
    patience = time.monotonic() + 12
    while not (found := holds()) and time.monotonic() < patience:
        time.sleep(0.5)
    return found


def _cell(found: bool | float | None) -> str:
    """Format a result for the table. `None` means that the check was not run."""
    if isinstance(found, float):
        return f"{found:.2f}"
    return "–" if found is None else "yes" if found else "**no**"


def main(folder: Path, names: list[str]) -> int:
    """Among ``names``, ``--install`` only fetches the programs, and ``--overlap`` runs only that trial."""
    only_install, only_overlap = "--install" in names, "--overlap" in names
    names = [name for name in names if name not in ("--install", "--overlap")] or list(PROGRAMS)
    if only_overlap:
        names = list(overlap.AGENTS)
    executables = {name: install(folder, PROGRAMS[name]) for name in names}
    if only_install:
        return 0
    found: dict[str, dict[str, bool | float]] = {name: {} for name in names}
    for name in [] if only_overlap else names:
        executable = executables[name]
        with tempfile.TemporaryDirectory(prefix="agents-", ignore_cleanup_errors=True) as root:
            with Box(Path(root, "user")) as box, Box(Path(root, "colleague")) as colleague:
                found[name] = look(PROGRAMS[name], executable, box, colleague)
            if PROGRAMS[name].chat:
                with Box(Path(root, "typist")) as box:
                    found[name] |= typed_words.check(PROGRAMS[name], executable, box)
        print(f"{name}: {'well' if all(found[name].values()) else 'not all is well'}", file=sys.stderr)
    if set(overlap.AGENTS) <= set(names):
        with tempfile.TemporaryDirectory(prefix="agents-", ignore_cleanup_errors=True) as root, Box(Path(root)) as box:
            for name, is_right in overlap.check(executables, box).items():
                found[name][overlap.ROW] = is_right
    rows = dict.fromkeys(*results for results in found.values())
    print("| an agent | " + " | ".join(found) + " |\n|---" + "|---" * len(found) + "|")
    for row in rows:
        print(f"| {row} | " + " | ".join(_cell(one.get(row)) for one in found.values()) + " |")
    return int(not all(all(one.values()) for one in found.values()))


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1]), sys.argv[2:]))
