"""Reword a command's advice for an agent that has called the command as an MCP tool.

Our messages often suggest a shell command as the next step. In this agent's shell, that command would run under another
agent name, or in a sandbox that cannot reach the hub (the background server). So `reword` suggests a tool call instead.
This module does no I/O.
"""

import json
import re
import shlex

# Many clients give up on a call after a minute.
MAX_WAIT_S = 50

# A shell word, without the punctuation of the sentence around it.
_WORD = r"""(?:(?:'[^']*'|"'")+|[\w@%+=:,./…-]*[\w@%+=/…-]|\.)"""
# A command that a tool may replace, such as `synapse-git send --to ben TEXT`.
_COMMAND = rf"synapse-git (?:(?:claim|release|send|checkpoint|handoff)(?: {_WORD})*|(?:status|inbox|conflicts)\b)"
# An option that is mentioned without its command, such as `--wait 100s`.
_OPTION = rf"(?:synapse-git )?(?<!\S)(?P<option>-C|-t|--wait) (?P<value>{_WORD})(?: …)?"
# Quoted text is somebody's note, subject or file name, and is never reworded.
_QUOTED = r"""(?<!\S)(?:"[^"]*"|'[^']*')"""
_ADVICE = re.compile(rf"(?P<quoted>{_QUOTED})|(?P<command>{_COMMAND})|(?<=[Rr]epeat )(?P<again>your command)|{_OPTION}")
_SHELL_EXPANSION = re.compile(r"Let the shell expand it.*?    Or")
# A line that describes a conflicting claim. It quotes the holder's note, and is never reworded.
_CONFLICT = re.compile(r"  .* held by ")
_ONLY_FOR_SHELLS = re.compile(r"(?m)^(More: synapse-git .*--help|This command counts as the agent's\..*)\n?")
# The tool argument that corresponds to each option.
_ARGUMENTS = {"-C": "checkout", "-t": "task", "--task": "task", "--to": "to", "--note": "note", "--wait": "wait"}
# The argument that takes a command's operands, by tool. For the other tools, it is `paths`.
_OPERANDS = {"send": "message", "handoff": "to"}
# Options that need no argument, because the tools add them themselves.
_IMPLIED = ("--", "--add", "--show", "--all")


def reword(text: str) -> str:
    """Replace commands and their options with tools and their arguments. A command that no tool can replace stays.

    >>> reword("Ask for it: synapse-git send --to ben TEXT")
    'Ask for it: call the tool `send` with {"to": "ben", "message": "TEXT"}'
    """
    lines = _ONLY_FOR_SHELLS.sub("", text).split("\n")
    return "\n".join(map(_reword_line, lines))


def _reword_line(line: str) -> str:
    # Advice to wait in the background stays a shell command, since no tool can do that. Only an agent with hooks gets
    # this advice, and commands in its shell do run under its name.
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
    """Describe the tool call that does the same as ``command``, or return '' if there is none."""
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
