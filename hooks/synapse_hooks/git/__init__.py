"""Install our Git hooks alongside the hooks of other tools, and remove them again.

Git LFS installs its ``pre-push`` hook only where there is none, so our ``pre-push`` also runs the LFS upload. We cannot
leave that hook to LFS, because it is the only place where a forced push by a script can be checked.

The hooks contain the full path of our program, since editors run Git with a short ``PATH``. A container needs its own
`install`. If a hook instead used any hub (our background server) that it found, a lost state directory would silently
free all claims.
"""
