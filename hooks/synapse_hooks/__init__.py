"""The script that Git and coding agents start, and how it is installed there."""
