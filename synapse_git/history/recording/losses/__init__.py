"""Decide whether uncommitted lines that left a file are lost, survive elsewhere, or have come back."""
