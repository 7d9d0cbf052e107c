"""Where a tested branch goes: onto the local main, or into a pull request."""
