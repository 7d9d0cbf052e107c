"""Reword a command's advice for an agent that has called it as an MCP tool. Pure.

In that agent's shell a printed command would run under another name, or in a sandbox that cannot reach the hub.
"""

from __future__ import annotations

import json
import re
import shlex

# Many clients give up on a call after a minute.
MAX_WAIT_S = 50

# A shell word, without the punctuation of the sentence around it.
_WORD = r"""(?:(?:'[^']*'|"'")+|[\w@%+=:,./…-]*[\w@%+=/…-]|\.)"""
_COMMAND = rf"synapse-git (?:(?:claim|release|send|checkpoint|handoff)(?: {_WORD})*|(?:status|inbox|conflicts)\b)"
_OPTION = rf"(?:synapse-git )?(?<!\S)(?P<option>-C|-t|--wait) (?P<value>{_WORD})(?: …)?"
# Somebody's note, subject or file name. It stays as it was written.
_QUOTED = r"""(?<!\S)(?:"[^"]*"|'[^']*')"""
_ADVICE = re.compile(rf"(?P<quoted>{_QUOTED})|(?P<command>{_COMMAND})|(?<=[Rr]epeat )(?P<again>your command)|{_OPTION}")
_SHELL_EXPANSION = re.compile(r"Let the shell expand it.*?    Or")
# The line that quotes a holder's note, which stays as it was written.
_CONFLICT = re.compile(r"  .* held by ")
_ONLY_FOR_SHELLS = re.compile(r"(?m)^(More: synapse-git .*--help|This command counts as the agent's\..*)\n?")
_ARGUMENTS = {"-C": "checkout", "-t": "task", "--task": "task", "--to": "to", "--note": "note", "--wait": "wait"}
_OPERANDS = {"send": "message", "handoff": "to"}
# The tools add these themselves.
_IMPLIED = ("--", "--add", "--show", "--all")


def reword(text: str) -> str:
    """Name tools and their arguments in place of commands and their options. What no tool can do stays a command."""
    lines = _ONLY_FOR_SHELLS.sub("", text).split("\n")
    return "\n".join(map(_reword_line, lines))


def _reword_line(line: str) -> str:
    # No tool waits in the background. Only a session with hooks gets that advice, and its shell has its name.
    if _CONFLICT.match(line) or "run_in_background" in line:
        return line
    line = _SHELL_EXPANSION.sub("List the files in `paths`, or", line)
    return _ADVICE.sub(_replacement, line)


def _replacement(match: re.Match[str]) -> str:
    if match["quoted"]:
        return match[0]
    if match["again"]:
        return "this call"
    if command := match["command"]:
        return _as_call(command) or command
    name, value = _ARGUMENTS[match["option"]], match["value"]
    if name == "wait":
        return f"the argument `wait` (up to {MAX_WAIT_S} seconds)"
    if value in ("DIR", "TASK"):
        return f"the argument `{name}`"
    return f"`{name}` {value}"


def _as_call(command: str) -> str:
    """The tool call that does the same as ``command``; '' if there is none."""
    _, tool, *rest = shlex.split(command)
    arguments: dict[str, object] = {}
    operands = []
    words = iter(rest)
    for word in words:
        if word in _ARGUMENTS:
            arguments[_ARGUMENTS[word]] = next(words, "")
        elif word == "--agent":
            next(words, "")
        elif not word.startswith("-"):
            operands.append(word)
        elif word not in _IMPLIED:
            return ""
    if "wait" in arguments:
        arguments["wait"] = MAX_WAIT_S
    if operands and tool in _OPERANDS:
        arguments[_OPERANDS[tool]] = " ".join(operands)
    elif operands:
        arguments["paths"] = operands
    if not arguments:
        return f"the tool `{tool}`"
    return f"call the tool `{tool}` with {json.dumps(arguments, ensure_ascii=False)}"
