name: counter_pull
schedule: {cron: "0 10 * * *", zone: America/Toronto}
params:
  day: {date: -1d}
steps:
  pull:
    command: [echo, pull, "{day}"]
