"""Check a command against the user's Codex rules, which can forbid a command or require approval for it.

Our hook runs wait commands itself. Codex applies its rules only after the hook, so we must check them first.
"""

import json
import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path

from synapse_git.base import files, hub_process, trusted_programs

HOME_VARIABLE = "CODEX_HOME"
_TIMEOUT_S = 3.0
_MAX_RULES_BYTES = 1 << 22


def restrict(words: Sequence[str], root: str, env: Mapping[str, str]) -> bool:
    """Return true if a rule forbids the command ``words`` in the checkout at ``root``, or requires approval for it.

    Also return true if the rules cannot be checked.
    """
    home = env.get(HOME_VARIABLE) or f"{hub_process.home(env)}/.codex"
    try:
        options = []
        for folder in ("/etc/codex", home, f"{root}/.codex"):
            for path in Path(folder).glob("rules/*.rules"):
                # Starting Codex is needed only for rule files that mention the command's program.
                if words[0].encode() in files.read(str(path.resolve()), _MAX_RULES_BYTES):
                    options.append(f"--rules={path}")
        if not options:
            return False
        line = [trusted_programs.find("codex", env), "execpolicy", "check", *options, "--", *words]
        printed = subprocess.check_output(line, env=env, cwd="/", stdin=subprocess.DEVNULL, timeout=_TIMEOUT_S)
        return json.loads(printed).get("decision") not in (None, "allow")
    except OSError, ValueError, subprocess.SubprocessError:
        return True
