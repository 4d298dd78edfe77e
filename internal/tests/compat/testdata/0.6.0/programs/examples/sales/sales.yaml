# The programs keep their files in $DATA, by default ~/sales-data. That is outside this folder, which a deployment replaces, so a
# retry still finds the files of the steps that have completed.
name: sales
schedule: {cron: "30 2 * * *", zone: Europe/Berlin}
params:
  day: {date: -1d}          # the day before the tick, in the schedule's zone
  region: eu
steps:
  shops:
    script: ./list-shops "$region" | sort
  extract:
    each: shops
    command: [./extract, "{}", "{day}"]
    max_running: 4
    max_attempts: 2
  load:
    after: [extract]
    command: [./load, "{day}"]
on_failure:
  command: [./notify]
