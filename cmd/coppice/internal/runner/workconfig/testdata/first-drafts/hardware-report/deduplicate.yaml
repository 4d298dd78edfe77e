name: deduplicate
schedule: "0 1 * * *"
params:
  day: {date: -1d}
steps:
  main_ping:
    command: [echo, deduplicate, "{day}"]
