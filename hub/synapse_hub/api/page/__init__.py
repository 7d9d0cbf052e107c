"""The web page that `synapse-git web` opens: its listener, static files, queries and actions."""
