"""The process of a coding agent. The hub knows a session by it, so hooks and commands must be its children.

Each line of input is ``[command, standard input, further variables]``, and each answer ``[status, out, err]``.
"""

import json
import os
import subprocess
import sys

if __name__ == "__main__":
    for line in sys.stdin:
        command, text, variables = json.loads(line)
        env = os.environ | variables
        ran = subprocess.run(["sh", "-c", command], input=text, env=env, capture_output=True, text=True)
        print(json.dumps([ran.returncode, ran.stdout, ran.stderr]), flush=True)
