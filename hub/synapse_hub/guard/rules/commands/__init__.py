"""From commands to their effects."""
