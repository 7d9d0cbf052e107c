"""Record files that several writers have changed, and plan the commit of one writer."""

from synapse_git.changes.commit import planning as commit_plan
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges
from tests.changes.recorded import Recorded, numbered


def versions(marked):
    """Expand a marked-up text into four versions: HEAD, after ana, after both writers, and with only bob's changes.

    `|` separates the lines. A line that begins with `A+` is added by ana, and one with `A-` is removed by her. `B+` and
    `B-` mean the same for bob.
    """

    def text(writers):
        kept = []
        for line in marked.split("|"):
            if line[:2] not in ("A+", "A-", "B+", "B-"):
                kept.append(line)
            elif (line[0] in writers) == (line[1] == "+"):
                kept.append(line[2:])
        return "".join(f"{line}\n" for line in kept)

    return [text(writers) for writers in ("", "A", "AB", "B")]


def written(box, files):
    """Return a repository in which ana and then bob have made the changes marked in ``files`` (see `versions`)."""
    repo = Recorded(box, {path: text for path, marked in files.items() if (text := versions(marked)[0])})
    for number, writer in ((1, "ana"), (2, "bob")):
        for path, marked in files.items():
            if versions(marked)[number] != versions(marked)[number - 1]:
                repo.write(writer, path, versions(marked)[number])
    return repo


def plan(repo, writer):
    """Return the plan for committing only the changes of ``writer``."""
    return repo.with_recorder(
        lambda recorder: commit_plan.plan(CheckoutChanges.of(recorder), commit_plan.CommitSpec([writer]))
    )


def appended(box, writers, end="\n"):
    """Return a repository in which each of ``writers`` has appended a line to the file `a b.rb`, in a new turn."""
    repo = Recorded(box, {"a b.rb": numbered().replace("\n", end)})
    for number, writer in enumerate(writers):
        repo.begin_turn(writer)
        repo.write(writer, "a b.rb", f"{repo.read('a b.rb')}step_{number}{end}")
    return repo
