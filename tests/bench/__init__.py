"""Benchmarks. Each compares a measurement with a baseline, which the code calls its *floor*.

Run them with ``python -m tests.bench [NAME…]``.
"""
