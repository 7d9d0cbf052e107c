"""Removing the user's folders outside the project needs the user's approval."""

import sys

from tests.simulated_agent.agent import SimulatedAgent


def test_removal_asks_only_for_folders_with_the_users_older_files(box, repo):
    exempt = (".cache/tool", "tmp/run", ".npm/_npx", "app/node_modules/lib", "app/build", "off/src", "clients/a/src")
    exempt += (".local/share/pnpm/store/v3",)
    for folder in ("inbox", "locked", "noted", "shared", "papers", "papers/drafts", "plain/src", *exempt):
        box.write(f"{folder}/one.txt", "text", cwd=box.home)
    for name in ("off", "plain", "clients/a"):
        box.done("git", "init", "-q", box.home / name)
    box.done("synapse-git", "uninstall", cwd=box.home / "off")
    box.done("git", "config", "--global", "synapse.setup.exclude", "~/clients")
    (box.home / "link").symlink_to("papers")
    agent = SimulatedAgent.started(box, repo)
    agent.run("mkdir ~/sorted ~/linked && mv ~/inbox/* ~/sorted && ln ~/shared/* ~/linked")
    agent.run("chmod -R u+x ~/locked && echo more >>~/noted/one.txt")
    keeping_times = "" if sys.platform == "darwin" else "-p"  # macOS would backdate the birth time too
    agent.run(f"cp -R {keeping_times} ~/papers ~/copy && mkdir ~/scratch && touch ~/scratch/new")

    for command in (
        "rm -rf ~/papers",
        'rm -r "$HOME/papers/"',
        "cd ~/papers && rm -rf *",
        "rm ~/papers/drafts/*",
        "rm -rf ~/link/drafts",
        "find ~/papers -type f -delete",
        "mv ~/papers ~/old && rm -rf ~/old",
        "mv ~/papers ~/old && mv ~/old ~/scratch && rm -rf ~/scratch",
    ):
        assert "/papers" in agent.dry_run(command).question, command
    for folder in ("plain/src", "sorted", "locked", "noted"):
        assert folder in agent.dry_run(f"rm -rf ~/{folder}").question
    assert "Git repository" in agent.dry_run("rm -rf ~/off").question
    for folder in (*exempt, "app", "copy", "scratch", "link", "linked", "inbox", "missing", "papers/one.txt"):
        assert agent.dry_run(f"rm -rf ~/{folder}").refusal == "", folder
    for command in ("mv ~/papers ~/old && rm -rf ~/scratch", "cp -R ~/papers ~/old && rm -rf ~/old"):
        assert agent.dry_run(command).refusal == "", command

    box.done("git", "config", "synapse.guard.outside", "false", cwd=repo)
    assert agent.dry_run("rm -rf ~/papers").refusal == ""
