"""A session may run in several processes at once, as after `claude --continue` in a second terminal.

It ends with the last of them, and works while any of them is in a turn.
"""

from __future__ import annotations

from synapse_hub.guard.sessions.registry import Sessions


def leave(sessions: Sessions, agent: str, pid: int) -> bool:
    """Take the process ``pid`` out of a session. Returns False, and changes nothing, if no other is left."""
    with sessions.turn:
        session = sessions.get(agent)
        if session is None:
            return False
        if not pid and not session.other_processes:  # the sender is unknown, and there is only one
            return False
        staying = [process for process in session.running_processes() if process[0] != pid]
        if staying:
            sessions.put(session.with_processes(staying))
        return bool(staying)


def drop_exited(sessions: Sessions) -> list[str]:
    """Forget the processes that have exited without a hook. Returns the sessions that go on without one."""
    changed = []
    with sessions.turn:
        for session in sessions.known():
            running = session.running_processes() if session.other_processes else []
            if running and running != session.processes:
                sessions.put(session.with_processes(running))
                changed.append(session.name)
    return changed


def note_work(sessions: Sessions, agent: str, pid: int, *, calls_tool: bool) -> None:
    """Note a prompt or a tool call in ``pid``, before its turn is stored.

    Beside a running turn a prompt proves nothing: another hook may block it, and then none reports an end.
    """
    with sessions.turn:
        working = in_turn(sessions, agent)
        if pid not in working and (calls_tool or not working):
            sessions.memory.update(agent, turn_pids=(*working, pid))


def leave_turn(sessions: Sessions, agent: str, pid: int) -> bool:
    """End the turn only in the process ``pid``. Returns False, and changes nothing, if no other is in a turn."""
    with sessions.turn:
        session = sessions.get(agent)
        if session is None or not session.other_processes:
            return False
        others = [other for other in in_turn(sessions, agent) if other != pid]
        if not others:
            return False
        sessions.memory.update(agent, turn_pids=tuple(others))
        # Running commands are looked for below the first process.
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
