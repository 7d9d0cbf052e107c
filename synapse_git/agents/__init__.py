"""What commands and the hub both know of coding agents: names, tasks, and open or waiting calls."""
