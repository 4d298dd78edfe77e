name: sales
schedule: {cron: "30 2 * * *", zone: Europe/Berlin}
params:
  day: {date: -1d}       # yesterday, unless you give another date
steps:
  shops:
    script: printf '%s\n' berlin paris rome
  extract:
    each: shops          # once for each line that "shops" printed
    command: [echo, "sales of {} on {day}"]
    max_attempts: 3
  load:
    after: [extract]
    script: echo "loaded $extract"
on_failure:
  script: echo "the sales of $day failed" >> alerts.txt
