"""Compute what `status`, `log`, the live view and the web page show. Both the CLI and the hub use this package."""
