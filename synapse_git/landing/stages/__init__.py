"""The stages that come before main is moved or a branch is pushed: check, combine with main, and test."""
