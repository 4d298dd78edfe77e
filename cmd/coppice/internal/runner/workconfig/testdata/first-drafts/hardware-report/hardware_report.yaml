# In Airflow: Mondays at 01:00, with a sensor whose execution_delta is -6 days.
name: hardware_report
schedule: "0 1 * * MON"
params:
  week: {date: -7d}
defaults: {max_attempts: 3, backoff: {base: 10m, factor: 1}}
steps:
  query:
    needs: [{step: deduplicate:main_ping, from: +6d, to: +6d}]
    command: [echo, query, "{week}"]
  export:
    after: [query]
    command: [echo, export, "{week}"]
