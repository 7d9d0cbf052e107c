"""A file that is saved in the branch's worktree during a landing survives the landing's rollback."""


def test_a_save_during_a_rebase_survives_its_abort(project):
    one = project.branch("one", "echo one >src/a.py")
    project.commit("echo main >src/a.py")
    project.sh("mkdir ../hooks; git config core.hooksPath $PWD/../hooks")
    hook = "#!/bin/sh\n[ -e ../saved ] || { touch ../saved; echo saved >>src/b.py; }\n"
    project.box.write("hooks/post-checkout", hook, cwd=project.root.parent).chmod(0o755)

    assert project.land(cwd=one).code == 1

    assert project.status(one).splitlines() == ["## one", " M src/b.py"]
    assert (one / "src/b.py").read_text().endswith("saved\n")
