name: sales
schedule: {cron: "0 0 29 2 *", zone: Europe/Berlin, missed: skip}
deadline: 6h
params:
  day: {date: -1d}
  region: eu
steps:
  list-shops:
    script: printf '%s\n' berlin paris
  extract:
    each: list-shops
    script: |
      echo "reading $1" >&2
      test "$1" = berlin || test -e "$OUT/fixed"
      echo "$1 $day"
    max_running: 1
    limit: shops
  label:
    command: [echo, "{region} {{region}}"]
    queue: labels
    priority: -1
  load:
    after: [extract, label]
    script: echo "$extract, $label, $COPPICE_SCHEDULE $COPPICE_SCHEDULED_AT $COPPICE_SCHEDULE_ZONE $COPPICE_SCHEDULE_CAUSE"
on_failure:
  script: echo "$day $region $COPPICE_FAILURE_REASON"
