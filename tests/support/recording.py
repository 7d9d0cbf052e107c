"""``python -m tests.support.recording``: play ``synapse-git demo`` in a terminal, and draw act 1 as ``docs/demo.svg``.

The picture follows the reader's light or dark colours.
"""

import html
import os
import pty
import re
import sys
from pathlib import Path

from rich.text import Text

PICTURE = Path(__file__).parents[2] / "docs/demo.svg"
_LINE, _LETTER, _MARGIN = 19, 8.43, 18
_STYLE = """
svg { font: 14px ui-monospace, SFMono-Regular, Menlo, Consolas, "DejaVu Sans Mono", monospace; }
text { fill: #1f2328; white-space: pre; } rect { fill: #f6f8fa; stroke: #d1d9e0; }
.bold { font-weight: 600; } .dim { opacity: 0.62; } .underline { text-decoration: underline; }
.color3 { fill: #9a6700; } .color4 { fill: #0969da; }
.color1 { fill: #cf222e; } .color2 { fill: #1a7f37; } .color5 { fill: #8250df; } .color6 { fill: #0969da; }
@media (prefers-color-scheme: dark) {
text { fill: #f0f6fc; } rect { fill: #151b23; stroke: #3d444d; }
.color3 { fill: #d29922; } .color4 { fill: #58a6ff; }
.color1 { fill: #ff7b72; } .color2 { fill: #3fb950; } .color5 { fill: #bc8cff; } .color6 { fill: #58a6ff; } }
"""


def main() -> int:
    shown = _play([str(Path(sys.executable).parent / "synapse-git"), "demo"])
    _, first_act, _ = re.split(r"(?m)^(?=\x1b\[4m)", shown)  # at the underlined headings
    PICTURE.write_text(draw(first_act.partition("\n")[2].strip()), encoding="utf-8")
    return 0


def _play(command: list[str]) -> str:
    """Run ``command`` on a pseudo-terminal, and return its output with the escape sequences."""
    said = bytearray()

    def read(terminal: int) -> bytes:
        part = os.read(terminal, 4096)
        said.extend(part)
        return part

    os.environ |= {"TERM": "xterm-256color"}
    status = pty.spawn(command, read)
    if status:
        raise SystemExit(f"{command} ended with {os.waitstatus_to_exitcode(status)}")
    return said.decode().replace("\r\n", "\n").strip()


def draw(shown: str) -> str:
    """Render terminal output with ANSI styles as an SVG picture."""
    lines = shown.splitlines()
    height = (len(lines) + 1) * _LINE
    width = max(len(Text.from_ansi(line)) for line in lines) * _LETTER + 2 * _MARGIN
    drawn = [
        f'<text x="{_MARGIN}" y="{row * _LINE + _MARGIN / 2:g}">{_spans(line)}</text>'
        for row, line in enumerate(lines, start=1)
        if line
    ]
    frame = f'<rect x="0.5" y="0.5" width="{width - 1:.0f}" height="{height - 1}" rx="8"/>'
    size = f'viewBox="0 0 {width:.0f} {height}" width="{width:.0f}" height="{height}"'
    return "\n".join(
        [f'<svg xmlns="http://www.w3.org/2000/svg" {size}>', f"<style>{_STYLE}</style>", frame, *drawn, "</svg>\n"]
    )


def _spans(line: str) -> str:
    text = Text.from_ansi(line)
    found = []
    for part in text.divide(sorted({*(span.start, span.end) for span in text.spans})):
        styles = [span.style for span in part.spans if not isinstance(span.style, str)]
        names = [f"color{one.color.number}" for one in styles if one.color] + ["bold" for one in styles if one.bold]
        names += ["dim" for one in styles if one.dim] + ["underline" for one in styles if one.underline]
        found.append(f'<tspan class="{" ".join(names)}">{html.escape(part.plain)}</tspan>')
    return "".join(found)


if __name__ == "__main__":
    sys.exit(main())
