"""Count the commits of real projects that the test for secrets would stop, if the user had written all their lines.

python -m tests.bench.secret_alarms REPOSITORY…
"""

import subprocess
import sys

from synapse_git.base import secret_text

COMMITS = 2000


def added_texts(repository):
    """Return the added lines of each recent commit that is not a merge, as one text for each commit."""
    log = ["git", "-C", repository, "log", f"-{COMMITS}", "--no-merges", "--patch", "--unified=0", "--format=%n%x01"]
    patches = subprocess.run(log, capture_output=True, check=True).stdout.decode(errors="replace").split("\n\x01\n")
    texts = []
    for patch in patches[1:]:
        added = [line[1:] for line in patch.split("\n") if line.startswith("+") and not line.startswith("+++ ")]
        texts.append("\n".join(added))
    return texts


if __name__ == "__main__":
    for repository in sys.argv[1:]:
        texts = added_texts(repository)
        print(f"{repository}: {sum(bool(secret_text.find(text)) for text in texts)} of {len(texts)} commits")
