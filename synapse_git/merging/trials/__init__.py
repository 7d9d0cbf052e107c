"""Find conflicts by Git's own merge, for `conflicts` and `land`. It is exact, but too slow for a hook."""
