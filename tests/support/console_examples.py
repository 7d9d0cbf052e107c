"""Read the `console` examples of the docs, and compare them with what a command prints."""

import re
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
OWNER = ROOT / "docs/how-to/owner.md"


def sections_of(text: str, level: int) -> dict[str, str]:
    """Map each Markdown heading of ``level``, without backquotes, to its text.

    The text ends at the next heading of the same or a higher level.
    """
    parts = re.split(rf"^(#{{1,{level}}}) (.*)$", text, flags=re.MULTILINE)[1:]
    thirds = zip(parts[::3], parts[1::3], parts[2::3], strict=True)
    return {title.strip("`"): body for marks, title, body in thirds if len(marks) == level}


def steps_of(page: Path, section: str = "") -> list[tuple[str, list[str]]]:
    """Each command of the console fences of a page or a section, with the lines that it should print."""
    text = page.read_text()
    if section:
        text = (sections_of(text, 3) | sections_of(text, 2))[section]
    steps: list[tuple[str, list[str]]] = []
    for fence in re.findall(r"^```console\n(.*?)^```$", text, flags=re.MULTILINE | re.DOTALL):
        for line in fence.splitlines():
            if re.match(r"(?:first|second|server)?\$ ", line):
                steps.append((line.removeprefix("$ "), []))
            elif line.startswith("> "):
                steps[-1] = (f"{steps[-1][0]}\n{line[2:]}", [])
            else:
                steps[-1][1].append(line)
    return steps


def matches(expected: list[str], printed: str) -> bool:
    """Return true if ``printed`` matches the ``expected`` lines.

    ``…`` within a line stands for any text, and alone on a line for any number of lines. The file watcher reports
    "somebody unknown" only after a delay, so such lines are ignored unless the page shows one.
    """
    if not any("omebody unknown" in line for line in expected):
        printed = re.sub(r".*omebody unknown.*\n", "", printed)
    pattern = ""
    for line in expected:
        pattern += r"(?:.*\n)*?" if line == "…" else re.escape(line).replace("…", ".*") + "\n"
    return re.fullmatch(pattern, printed) is not None
