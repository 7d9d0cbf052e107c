"""Find whose work is in the files and folders that a command overwrites, removes or commits."""
