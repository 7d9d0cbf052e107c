"""Git's hooks: put beside those of others, and taken out again.

Our ``pre-push`` uploads for Git LFS, which installs its own hook only where there is none. We cannot leave that hook to
LFS, because only there can a script's forced push be checked.

The hooks name the program's path, since editors run Git with a short ``PATH``. A container needs its own `install`: if
a hook used any hub that it found, a lost state directory would silently free all claims.
"""
