"""The stages of a landing before its delivery: check, combine and test."""
