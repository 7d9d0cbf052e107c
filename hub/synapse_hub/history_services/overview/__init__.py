"""What `status --watch`, the web page, the status lines and desktop notifications show."""
