"""Removing the user's folders outside the project needs their yes."""

from tests.simulated_agent.agent import SimulatedAgent


def test_only_a_folder_with_older_files_of_the_users_asks(box, repo):
    exempt = (".cache/tool", "tmp/run", ".npm/_npx", "app/node_modules/lib", "app/build", "off/src", "clients/a/src")
    for folder in ("papers", "papers/drafts", "plain/src", *exempt):
        box.write(f"{folder}/one.txt", "text", cwd=box.home)
    for name in ("off", "plain", "clients/a"):
        box.done("git", "init", "-q", box.home / name)
    box.done("synapse-git", "uninstall", cwd=box.home / "off")
    box.done("git", "config", "--global", "synapse.setup.exclude", "~/clients")
    (box.home / "link").symlink_to("papers")
    agent = SimulatedAgent.started(box, repo)
    agent.run("cp -Rp ~/papers ~/copy && mkdir ~/scratch && touch ~/scratch/new")

    for command in (
        "rm -rf ~/papers",
        'rm -r "$HOME/papers/"',
        "cd ~/papers && rm -rf *",
        "rm ~/papers/drafts/*",
        "rm -rf ~/link/drafts",
        "find ~/papers -type f -delete",
    ):
        assert "/papers" in agent.dry_run(command).question, command
    assert "plain/src" in agent.dry_run("rm -rf ~/plain/src").question
    assert "Git repository" in agent.dry_run("rm -rf ~/off").question
    for folder in (*exempt, "app", "copy", "scratch", "link", "missing", "papers/one.txt"):
        assert agent.dry_run(f"rm -rf ~/{folder}").refusal == "", folder
    assert agent.dry_run("mv ~/papers ~/old").refusal == ""

    box.done("git", "config", "synapse.guard.outside", "false", cwd=repo)
    assert agent.dry_run("rm -rf ~/papers").refusal == ""
