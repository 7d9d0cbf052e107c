"""Work out who wrote a change to a file, from the tool calls that agents had running at the time.

A tool call consists of "steps": an edit tool's edit, or each command of a shell command line. These kinds of evidence
point to a step, strongest first:

1. The step's text contains the changed line.
2. The step's text contains the changed words.
3. The step is known to write this file.
4. The step is meant to write files, as a formatter is, and was running at the time.

If only some other program was running, the user may have made the change in an editor.

A script is assumed to write each file once. A script that only prints or checks values is assumed to write nothing.
Without these assumptions, a file that the user saves while the same call goes on to run tests would count as the
agent's.

Start reading at `inquiry`.

A writer is never guessed from a file's content alone, since each such rule gets another case wrong. `undo` leaves what
may be the user's, and `adopt` corrects a writer.
"""
