"""Words and commands that lead to a topic of the manual.

A topic is a page's name, which may be followed by a space and the anchor of a heading.
"""

TERMS = {
    "approval": "reference/consent",
    "backup": "how-to/owner back-it-up",
    "disable": "how-to/install uninstall",
    "edit history": "how-to/recover what-is-kept",
    "feed": "reference/routes get-v2teamfeed",
    "glossary": "concepts glossary",
    "guard": "reference/rules",
    "hold": "how-to/owner warn-or-lock",
    "hook": "concepts the-hub-and-the-hooks",
    "incarnation": "reference/events incarnation_started",
    "line owner": "how-to/review who-wrote-it",
    "loop": "how-to/claims run-an-agent-in-a-loop",
    "loss": "how-to/recover",
    "may be yours": "how-to/review who-wrote-it",
    "namespace ownership": "how-to/owner start-a-team",
    "outline": "reference/team-details what-leaves-a-machine",
    "override": "troubleshooting override-a-refusal",
    "ownership": "how-to/owner start-a-team",
    "passed lines": "how-to/claims handoffs",
    "privacy": "reference/footprint",
    "relay": "reference/footprint secrets-and-sandboxes",
    "seq": "reference/events",
    "side": "how-to/conflicts what-is-compared",
    "starter": "reference/consent delegates",
    "successor": "how-to/share let-another-agent-finish-a-task",
    "sweep": "reference/rules committing",
    "sync point": "internals/architecture the-path-of-a-tool-call",
    "takeover": "how-to/share let-another-agent-finish-a-task",
    "task": "reference/scripting tasks",
    "tied": "how-to/review changes-that-depend-on-each-other",
    "touch-up": "how-to/share two-agents-in-one-file",
    "typed claim": "concepts claims",
    "unfinished task": "how-to/claims run-a-command-under-a-claim",
    "verdict": "reference/rules",
    "watermark": "reference/routes post-v2ack",
    "wholesale": "reference/consent left-over-work",
    "worker": "how-to/claims run-a-fleet",
    "yes": "reference/consent",
}
"""Words that mean one particular topic, which a search would not single out."""

COMMANDS = {
    **dict.fromkeys(("claim", "check", "release", "handoff", "run", "with", "send", "inbox"), "how-to/claims"),
    **dict.fromkeys(("diff", "turns", "undo", "redo", "commit", "comment"), "how-to/review"),
    **dict.fromkeys(("status", "web", "log", "seen", "statusline"), "how-to/see"),
    **dict.fromkeys(("setup", "install", "uninstall"), "how-to/install"),
    **dict.fromkeys(("alone", "split", "adopt"), "how-to/share"),
    **dict.fromkeys(("land", "tidy"), "how-to/land"),
    **dict.fromkeys(("new", "prepare", "port"), "how-to/worktrees"),
    **dict.fromkeys(("checkpoint", "renew"), "reference/scripting tasks"),
    "agents": "reference/agents",
    "allow": "reference/consent",
    "conflicts": "how-to/conflicts",
    "doctor": "troubleshooting",
    "hub": "concepts",
    "mcp": "reference/scripting mcp",
    "recover": "how-to/recover",
    "set-aside": "how-to/lockable",
    "team": "how-to/team",
}
"""The topic to which a command's help refers."""

RELATED_PAGES = {
    "concepts": ("reference/scripting",),
    "how-to/team": ("how-to/owner", "how-to/git-host", "reference/team-details"),
}
"""The pages in which to look for a heading that a page lacks. So ``help team start-a-team`` finds the owner's page."""
