# Serve it with sales.yaml: coppice work --config .
name: report
schedule: {cron: "0 4 * * *", zone: Europe/Berlin}
params:
  day: {date: -1d}
  region: eu
steps:
  total:
    needs: [sales:load, previous]   # the sales of this day, and this step for the day before
    command: [./add-up, "{day}"]
