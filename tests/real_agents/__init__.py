"""Tests our hooks in the real coding agents. Only ``nox -s agents`` runs this package."""
