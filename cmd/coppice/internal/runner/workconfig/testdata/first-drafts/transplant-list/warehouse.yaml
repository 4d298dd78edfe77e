name: warehouse
schedule: {cron: "40 4 * * *", zone: America/Los_Angeles}
steps:
  patients:
    command: [echo, rebuild, patients]
  transactions:
    after: [patients]
    command: [echo, rebuild, transactions]
