"""Set up a repository with one agent and the user's uncommitted work, to test what belongs to the agent's turns.

Each line that somebody writes is a mark that identifies its writer. MINE and NOTES are the user's uncommitted lines,
FEATURE and UPSTREAM are committed on the two branches, and AGENT is the agent's.
"""

import re

from tests.simulated_agent.agent import SimulatedAgent

MARK = re.compile(r"^([-+])(MINE|NOTES|UPSTREAM\w*|FEATURE|AGENT\w*|<{7}|={7}|>{7})", re.MULTILINE)
CONTINUE = "git add long; GIT_EDITOR=true git rebase --continue"


def put(line, mark, path="long"):
    """Return a shell command that replaces the text `line N` in ``path`` with ``mark``, where N is ``line``."""
    return f"sed -i.bak 's/^line {line}\\([^0-9]*\\)$/{mark}\\1/' {path}; rm {path}.bak"


class Clone:
    """A checkout of the branch feat, which is behind main.

    The user has the uncommitted line MINE in the file `long`, and the untracked file `notes`.
    """

    def __init__(self, box, upstream="", line_end="", start_agent=SimulatedAgent.started, **agent_options):
        self.box, self.root = box, box.cwd
        self.sh(f"seq -f 'line %g{line_end}' 90 >long; git add .; git commit -qm long")
        self.sh(f"git switch -qc feat; {put(30, 'FEATURE')}; git commit -qam feat; git switch -q main")
        self.sh(f"{put(3, 'UPSTREAM')}; {upstream or 'true'}")
        # The guard recognises a rebased commit by its author and second, so the date must not depend on the load.
        self.sh('git commit -qam upstream --date="$(git log -1 --format=%aI feat)"; git switch -q feat')
        self.sh(f"{put(15, 'MINE')}; echo NOTES >notes")
        self.agent = start_agent(box, **agent_options)

    def sh(self, script):
        return self.box.done("sh", "-ec", script)

    def turn(self, *commands):
        self.agent.play_turn("a chore", commands)

    def slow_turn(self, *steps):
        """Play a turn of one slow call, in which the edit history records the files after each of ``steps``."""
        self.agent.event("UserPromptSubmit", prompt="a chore")
        call = self.agent.begin("Bash", {"command": " && ".join(steps)})
        assert self.agent.shell(" && synapse-git diff && ".join(steps)).code == 0
        self.agent.end(call)
        self.agent.event("Stop")

    def shown(self, *arguments, **given):
        """Run `diff`, and return the marks that it adds or removes, sorted. An example is ``["+AGENT", "-MINE"]``."""
        return sorted(sign + mark for sign, mark in MARK.findall(self.box.synapse("diff", *arguments, **given).out))

    def in_turn(self, number=1):
        """Return the marks that the agent has added or removed in the turn ``number``."""
        return self.shown(self.agent.name, "--turn", str(number))

    def needs(self, kind):
        """Return the items of this ``kind`` that `status` lists as needing the user's attention."""
        items = self.box.synapse("status", "--json").json()["needs_you"]
        return [item for item in items if item["kind"] == kind]
