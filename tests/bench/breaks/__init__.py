"""Benchmarks for the detection of *breaks*: changes that merge without a conflict and then fail.

Most of them use the history of real projects, whose repositories are only read.
"""
