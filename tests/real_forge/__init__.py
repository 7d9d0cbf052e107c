"""Tests against a real Gitea. `nox -s forge` names their files, which the usual suite does not collect."""
