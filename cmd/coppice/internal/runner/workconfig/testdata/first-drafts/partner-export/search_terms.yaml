name: search_terms
schedule: "0 3 * * *"
params:
  day: {date: -1d}
steps:
  aggregates:
    command: [echo, aggregate, "{day}"]
