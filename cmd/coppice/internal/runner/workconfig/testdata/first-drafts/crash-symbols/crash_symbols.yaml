# In Airflow: daily at 05:00, with a sensor whose execution_delta is 5 hours.
name: crash_symbols
schedule: "0 5 * * *"
params:
  day: {date: -1d}
defaults: {max_attempts: 3, backoff: {base: 30m, factor: 1}}
steps:
  missing_symbols:
    needs: [{step: crash_import:load, from: -5h, to: -5h}]
    command: [echo, missing, "{day}"]
  correlations:
    needs: [{step: crash_import:load, from: -5h, to: -5h}]
    command: [echo, correlate, "{day}"]
