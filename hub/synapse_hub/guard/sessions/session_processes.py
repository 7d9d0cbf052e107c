"""Track sessions that run in several processes at once, as after `claude --continue` in a second terminal.

Such a session ends when its last process does. It counts as working while any of its processes is in a "turn", which
means that the process is handling a prompt. `Sessions.turn` is unrelated: it is the registry's lock.
"""

from synapse_hub.guard.sessions.registry import Sessions


def leave(sessions: Sessions, agent: str, pid: int) -> bool:
    """Remove the process ``pid`` from a session. If no other process would remain, change nothing and return false."""
    with sessions.turn:
        session = sessions.get(agent)
        if session is None:
            return False
        # The hook's PID is unknown, but the session has only one process, so none would remain.
        if not pid and not session.other_processes:
            return False
        staying = [process for process in session.running_processes() if process[0] != pid]
        if staying:
            sessions.put(session.with_processes(staying))
        return bool(staying)


def drop_exited(sessions: Sessions) -> list[str]:
    """Forget processes that have exited without running a hook.

    Return the names of the sessions that have lost a process in this way and continue in another.
    """
    changed = []
    with sessions.turn:
        for session in sessions.known():
            running = session.running_processes() if session.other_processes else []
            if running and running != session.processes:
                sessions.put(session.with_processes(running))
                changed.append(session.name)
    return changed


def note_work(sessions: Sessions, agent: str, pid: int, *, calls_tool: bool) -> None:
    """Record that the process ``pid`` has received a prompt or calls a tool. Call this before the turn is stored."""
    with sessions.turn:
        working = in_turn(sessions, agent)
        # While another process is in a turn, only a tool call proves that this process is in one too. Another hook may
        # block the prompt, and then no hook would ever report the end of its turn.
        if pid not in working and (calls_tool or not working):
            sessions.memory.update(agent, turn_pids=(*working, pid))


def leave_turn(sessions: Sessions, agent: str, pid: int) -> bool:
    """End the turn in the process ``pid`` only. If no other process is in a turn, change nothing and return false."""
    with sessions.turn:
        session = sessions.get(agent)
        if session is None or not session.other_processes:
            return False
        others = [other for other in in_turn(sessions, agent) if other != pid]
        if not others:
            return False
        sessions.memory.update(agent, turn_pids=tuple(others))
        # The hub looks for running commands below the session's first process, so put a working process first.
        working_first = sorted(session.processes, key=lambda process: process[0] not in others)
        sessions.put(session.with_processes(working_first))
        return True


def in_turn(sessions: Sessions, agent: str) -> list[int]:
    """List the running processes in which the session has a turn that has not ended."""
    session = sessions.get(agent)
    if session is None or not sessions.actors.is_in_turn(agent):
        return []
    turn_pids = sessions.memory.of(agent).turn_pids
    return [pid for pid, _ in session.running_processes() if pid in turn_pids]
