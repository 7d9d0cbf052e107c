"""Keeps one comment on each open pull request that would conflict or break with another one; for `action.yml`.

It does not read the workflow's event, so any trigger will do. It runs in a clone with the whole history of the base
branches. Nothing of a pull request is checked out or run.
"""

# ruff: noqa: S607 - the programs are the runner's
import json
import os
import subprocess
import sys
from collections import defaultdict
from collections.abc import Iterator
from typing import Any

import httpx

MARK = "<!-- conflicts between pull requests -->"
MOST_FILES = 20
PAGE_SIZE = 100
CONFLICTS = "This changes the same lines as other open pull requests. Whoever merges second has to resolve it."
BREAKS = "Git will not notice it, but this breaks when it is merged with:"
BREAK_WORDS = {
    "gone": "{path} uses {name}, which is removed from {other} or renamed",
    "module": "{path} imports {other}, which is deleted or moved",
    "arguments": "{path} calls {name}, whose parameters change in {other}",
    "twice": "both define {name} in {path}",
    "number": "{path} and {other} take the same number",
}


def main() -> int:
    """Returns 1 if some pull requests could not be brought up to date. The others are."""
    by_base = defaultdict[str, list[int]](list)
    for pull in every("pulls?state=open"):
        by_base[pull["base"]["ref"]].append(pull["number"])
    problems = []
    for base, numbers in by_base.items():
        try:
            found = compare(base, numbers)
        except (subprocess.CalledProcessError, ValueError) as error:
            problems.append(f"the pull requests into {base} cannot be compared: {error}")
            continue
        if left_out := found.get("breaks_left_out"):
            sys.stdout.write(f"::warning::the search for breaks left out {len(left_out)} pairs into {base}\n")
        unknown = {side["branch"]: side["why"] for side in found["unknown"]}
        for number in numbers:
            if why := unknown.get(f"pull/{number}/head"):
                problems.append(f"#{number} cannot be compared: {why}")
                continue
            try:
                tell(number, comment(number, found))
            except httpx.HTTPError as error:
                problems.append(f"#{number} cannot be commented on: {error}")
    for problem in problems:
        sys.stdout.write(f"::warning::{' '.join(problem.split())}\n")
    return 1 if problems else 0


def compare(base: str, numbers: list[int]) -> dict[str, Any]:
    """What `synapse-git conflicts` says of these pull requests into ``base``."""
    # Those that were fetched before are closed by now, or have another base.
    git("update-ref", "--stdin", stdin=git("for-each-ref", "--format=delete %(refname)", "refs/pull"))
    heads = [f"+refs/pull/{number}/head:refs/pull/{number}/head" for number in numbers]
    git("fetch", "--quiet", "--no-tags", "origin", f"+refs/heads/{base}:refs/remotes/origin/{base}", *heads)
    options = ["--refs", "refs/pull", "--into", f"refs/remotes/origin/{base}", "--json"]
    words = [sys.executable, "-I", "-m", "synapse_git", "conflicts", *options]
    found: dict[str, Any] = json.loads(subprocess.run(words, stdout=subprocess.PIPE, check=False).stdout)
    if "conflicts" not in found:
        raise ValueError(found.get("detail"))
    return found


def git(*arguments: str, stdin: bytes = b"") -> bytes:
    return subprocess.run(["git", *arguments], input=stdin, stdout=subprocess.PIPE, check=True).stdout


def comment(number: int, found: dict[str, Any]) -> str:
    """What to say; '' if there is nothing. GitHub itself tells of conflicts with the base branch."""
    conflicts, breaks = [], []
    for conflict in found["conflicts"]:
        if (other := other_side(number, conflict)).startswith("#"):
            conflicts.append(f"- {other}: {listed([code(file['path']) for file in conflict['files']])}")
    for pair in found["breaks"]:
        if other := other_side(number, pair):
            breaks.append(f"- {other}: {listed([*map(describe, pair['breaks'])], '; ')}")
    paragraphs = []
    if conflicts:
        paragraphs += [CONFLICTS, "\n".join(sorted(conflicts))]
    if breaks:
        paragraphs += [BREAKS, "\n".join(sorted(breaks))]
    return MARK + "\n" + "\n\n".join(paragraphs) if paragraphs else ""


def other_side(number: int, pair: dict[str, Any]) -> str:
    """Such as ``#7``; '' if the pair is not about this pull request."""
    branches = [side["branch"] for side in pair["sides"]]
    if f"pull/{number}/head" not in branches:
        return ""
    branches.remove(f"pull/{number}/head")
    if branches[0].startswith("pull/"):
        return f"#{branches[0].split('/')[1]}"
    return "the base branch" if branches[0].startswith("refs/remotes/") else ""


def describe(found: dict[str, Any]) -> str:
    return BREAK_WORDS[found["kind"]].format(**{key: code(found[key]) for key in ("name", "path", "other")})


def code(text: object) -> str:
    """A pull request's text, which must not be read as Markdown."""
    return "`" + json.dumps(text, ensure_ascii=False).replace("`", "'")[1:-1] + "`"


def listed(items: list[str], separator: str = ", ") -> str:
    more = [f"{len(items) - MOST_FILES} more"] * (len(items) > MOST_FILES)
    return separator.join([*items[:MOST_FILES], *more])


def tell(number: int, text: str) -> None:
    """Have one comment that says ``text``, none where that is ''."""
    old = next((one for one in every(f"issues/{number}/comments?") if one["body"].startswith(MARK)), None)
    if old and not text:
        ask("DELETE", f"issues/comments/{old['id']}")
    elif old and old["body"] != text:
        ask("PATCH", f"issues/comments/{old['id']}", {"body": text})
    elif text and not old:
        ask("POST", f"issues/{number}/comments", {"body": text})


def every(path: str) -> Iterator[Any]:
    """All that GitHub lists there."""
    page = 1
    while True:
        found = ask("GET", f"{path}&per_page={PAGE_SIZE}&page={page}")
        yield from found
        if len(found) < PAGE_SIZE:
            return
        page += 1


def ask(method: str, path: str, body: object = None) -> Any:
    """What GitHub answers about this repository."""
    url = f"{os.environ['GITHUB_API_URL']}/repos/{os.environ['GITHUB_REPOSITORY']}/{path}"
    headers = {"Authorization": f"Bearer {os.environ['GITHUB_TOKEN']}"}
    answer = httpx.request(method, url, headers=headers, json=body, timeout=30).raise_for_status()
    return answer.json() if answer.content else None


if __name__ == "__main__":
    sys.exit(main())
