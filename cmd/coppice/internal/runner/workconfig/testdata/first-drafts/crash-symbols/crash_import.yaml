name: crash_import
schedule: "@daily"
params:
  day: {date: -1d}
steps:
  load:
    command: [echo, load, "{day}"]
