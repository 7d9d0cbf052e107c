"""The hook script that Git and coding agents run, and the code that installs it for them."""
