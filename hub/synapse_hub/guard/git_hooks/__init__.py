"""The answers to Git's hooks, and a file for each check that they run."""
