# In Airflow: Mondays at 12:00, with sensors whose execution_delta is -6 days, 7 hours and 20 minutes.
name: transplant_list
schedule: {cron: "0 12 * * MON", zone: America/Los_Angeles}
params:
  week: {date: -7d}
defaults: {max_attempts: 2, backoff: {base: 3m, factor: 1}}
steps:
  query:
    needs: [warehouse:patients, warehouse:transactions]
    command: [echo, query, "results-{week}.csv"]
  send:
    after: [query]
    command: [echo, send, "results-{week}.csv"]
