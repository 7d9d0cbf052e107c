"""The page that `synapse-git web` opens: its listener, its files, what it reads and what it does."""
