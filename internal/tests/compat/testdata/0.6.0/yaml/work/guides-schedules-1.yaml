name: sales
schedule: {cron: "30 2 * * *", zone: Europe/Berlin}
params: {day: {date: -1d}, region: eu}
steps:
  report: {command: [echo, "{region}", "{day}"]}
