"""Find conflicts by running trial merges with Git, for the commands `conflicts` and `land`.

The result is exact, but this is too slow for a hook.
"""
