"""Find out whether a server that a test has started is ready."""

import socket


def listens(port: int) -> bool:
    """Return true if something accepts connections at ``port`` of 127.0.0.1."""
    with socket.socket() as line:
        return line.connect_ex(("127.0.0.1", port)) == 0
