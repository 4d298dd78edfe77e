# In Airflow: Mondays at 10:05, with a sensor whose execution_delta is -6 days and 5 minutes, and whose timeout is a day.
name: counter_check
schedule: {cron: "5 10 * * MON", zone: America/Toronto, missed: all}
params:
  week: {date: -7d}
steps:
  outages:
    needs: [{pipeline: counter_pull, timeout: 24h}]
    command: [echo, outages, "{week}"]
  unvalidated:
    needs: [{pipeline: counter_pull, timeout: 24h}]
    command: [echo, unvalidated, "{week}"]
