"""The command `recover`, and the `quarantine` of earlier releases."""
