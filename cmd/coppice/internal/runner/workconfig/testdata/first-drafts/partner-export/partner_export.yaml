# In Airflow: daily at 05:00, with a sensor whose execution_delta is 2 hours.
name: partner_export
schedule: "0 5 * * *"
params:
  day: {date: -1d}
defaults: {max_attempts: 2, backoff: {base: 5m, factor: 1}}
steps:
  upload:
    needs: [search_terms:aggregates]
    script: echo "upload aggregates-${day//-/}.csv.gz"
