"""The live view: ``status --watch`` on a terminal."""
