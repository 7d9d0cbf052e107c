"""What several commands share: options, context, output, and access to the history."""
