"""What manifests declare, what lock files record, and which packages the code imports."""
