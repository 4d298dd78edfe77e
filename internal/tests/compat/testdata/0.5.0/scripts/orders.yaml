# The load fails on a day that has a file "broken-DAY" in $OUT. The optional step fails on March 5.
name: orders
description: Loads the orders of a day
zone: Europe/Berlin
schedule: {cron: "0 4 * * *", start: 2024-03-01, end: 2024-03-11, missed: skip, overlap: allow}
params:
  day: {date: -1d, description: The day of the orders}
defaults: {timeout: 10m, pass_env: [OUT]}
steps:
  load:
    description: Copies the orders
    script: test ! -e "$OUT/broken-$day"; echo false
  refund: {if: load, script: echo refunded}
  enrich: {optional: true, script: test "$day" != 2024-03-05}
