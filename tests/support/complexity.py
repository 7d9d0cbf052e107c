"""Fail if a function of the source has too many branches to read, by radon's count.

Ruff's own limit does not count conditions in expressions and comprehensions.
"""

import sys
from pathlib import Path

from radon.complexity import cc_visit
from radon.visitors import Function

LIMIT = 25
PACKAGES = ("synapse_git", "hub/synapse_hub", "hooks/synapse_hooks")


def main():
    status = 0
    for package in PACKAGES:
        for path in sorted(Path(package).rglob("*.py")):
            for block in cc_visit(path.read_text(encoding="utf-8")):
                if isinstance(block, Function) and block.complexity > LIMIT:
                    print(f"{path}:{block.lineno}: {block.name} has a complexity of {block.complexity}, over {LIMIT}")
                    status = 1
    return status


if __name__ == "__main__":
    sys.exit(main())
