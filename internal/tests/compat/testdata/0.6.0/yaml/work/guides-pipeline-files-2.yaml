name: report
schedule: {cron: "0 4 * * *", zone: Europe/Berlin}
params:
  day: {date: -1d}
steps:
  total:
    needs: [sales:load, previous]   # this day's sales, and the total of the day before
    script: echo "added $day"
