"""What `status`, `log`, the live view and the page show. The command line and the hub share it."""
