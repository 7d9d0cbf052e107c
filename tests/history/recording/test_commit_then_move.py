"""One call commits a file and then moves it. The recorder may scan the files between the two steps."""

import os
import time

from synapse_git.history.attribution.file_writers import Call
from synapse_git.history.attribution.writing_steps import Purpose, StepKind, WriteExtent, WritingStep
from synapse_git.history.recording.calls import Calls


def test_a_move_after_a_commit_is_attributed_with_certainty(here):
    here.by("ana", "echo 'total = price(cart)' >old")
    recorder = here.driver.recorder
    root = recorder.tree.root
    named = (os.fsencode(f"{root}/old"), os.fsencode(f"{root}/new"))
    move = WritingStep(StepKind.PROGRAM, targets=named, name="mv", writes_once=True)
    build = WritingStep(StepKind.PROGRAM, WriteExtent.UNKNOWN, purpose=Purpose.RUNS, name="go build")
    now = time.time()
    calls = Calls(recorder.store)
    calls.put(Call("call", "ana", now, "mv", named, running_since=now, synced=now, steps=(move, build)))
    for command in ("git add old; git commit -qm old", "sleep 0.1; mv old new"):
        here.sh(command)
        recorder.record(None, lambda reading: calls.cause_of(recorder.tree, root, reading, now))
    [deleter] = here.state("old").ownership.owners
    assert deleter.agents == ("ana",)
    assert not deleter.is_doubtful
