"""Measure how many real breaks are found: ``python -m tests.bench.breaks.recall REPOSITORY…``.

For a real commit, regular expressions choose a name that the commit uses, so the product does not influence the choice.
A second branch renames that name in all files of the language. A case counts if Git merges the two cleanly, and the
language's checker then reports a new error about the name.

Goal: 95 % of the top-level names are found.
"""

import os
import random
import re
import sys
from collections import Counter

from tests.bench.breaks import checkers, replay

MAX_CASES = int(os.environ.get("CASES", "30"))
# In these patterns, the first group is non-empty only for a method. The second group is the name.
TYPESCRIPT = re.compile(r"^()(?:export )?(?:function|const|class|type|interface|enum) (\w{4,})\b", re.MULTILINE)
DEFINITIONS = {
    ".ts": TYPESCRIPT,
    ".tsx": TYPESCRIPT,
    ".py": re.compile(r"^(    )?(?:def|class) ([A-Za-z_]\w{3,})(?<!__)\b", re.MULTILINE),
    ".js": re.compile(r"^(?:function |exports\.|(\w+\.)(?=\w+ = function))(\w{4,})\b(?=\(| =)", re.MULTILINE),
    ".go": re.compile(r"^(?:func (\([^)]*\) )?|type )(\w{4,})\b", re.MULTILINE),
}
COLUMNS = ("top-level names", "found", "methods", "methods found")


def of_language(extension):
    return ["*.ts", "*.tsx"] if extension.startswith(".ts") else [f"*{extension}"]


def choose(project, commit, parent, chance):
    """Pick a name that is defined only once, and that occurs in the lines that ``commit`` adds to a file.

    Return the file, the name, and whether it is a method. Return None if the randomly chosen file has no such name, or
    the commit changes no file of a supported language.
    """
    paths = [path for path in project.changed(parent, commit) if os.path.splitext(path)[1] in DEFINITIONS]
    if not paths:
        return None
    path = chance.choice(paths)
    extension = os.path.splitext(path)[1]
    lines = project.git(
        "grep",
        "-hE",
        r"^(    )?(def|class|func|type|function|export|const|interface|enum) |^\w+\.\w+ =",
        parent,
        "--",
        *of_language(extension),
    )
    defined = DEFINITIONS[extension].findall(lines)
    counts = Counter(name for _, name in defined)
    added = "\n".join(re.findall(r"^\+(.*)", project.git("diff", parent, commit, "--", path), re.MULTILINE))
    words = set(re.findall(r"\w+", added))
    candidates = [(path, name, bool(owner)) for owner, name in defined if counts[name] == 1 and name in words]
    return chance.choice(candidates) if candidates else None


def rename(project, parent, name, extension):
    project.check_out(parent)
    for path in project.git("grep", "-lwF", name, "--", *of_language(extension)).splitlines():
        file = project.box.cwd / path
        # No file is renamed, so the path of an import keeps the word.
        file.write_bytes(re.sub(rb"(?<!/)\b%s\b" % name.encode(), b"%sNew" % name.encode(), file.read_bytes()))
    project.git("add", "-u")
    return project.git("commit-tree", "-p", parent, "-m", "rename", project.git("write-tree"))


def count(project):
    counts, chance = Counter(), random.Random(1)
    for commit, parent in map(
        str.split, project.git("log", "--no-merges", "--min-parents=1", "--format=%H %P", project.head).splitlines()
    ):
        if counts["top-level names"] + counts["methods"] == MAX_CASES:
            break
        if not (case := choose(project, commit, parent, chance)):
            continue
        path, name, is_method = case
        renamed = rename(project, parent, name, os.path.splitext(path)[1])
        merged, conflicting = project.merge(commit, renamed)
        if conflicting or not checkers.confirms(project, commit, merged, path, name):
            continue
        is_found = any(found.name == name for found in project.breaks(parent, commit, renamed))
        counts["methods" if is_method else "top-level names"] += 1
        counts["methods found" if is_method else "found"] += is_found
        if not is_found:
            print(f"{commit:.10}: missed {name} in {path}", "(a method)" * is_method, file=sys.stderr, flush=True)
    return counts


def main(repositories):
    print("| repository |", " | ".join(COLUMNS), "|")
    print("|---" * (len(COLUMNS) + 1) + "|")
    for repository in repositories:
        with replay.of(repository) as project:
            counts = count(project)
        print(f"| {repository} |", " | ".join(str(counts[name]) for name in COLUMNS), "|", flush=True)


if __name__ == "__main__":
    main([os.path.abspath(name) for name in sys.argv[1:]])
