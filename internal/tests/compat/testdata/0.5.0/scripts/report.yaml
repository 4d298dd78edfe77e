name: report
schedule: {cron: "0 6 * * *", start: 2024-03-01, end: 2024-03-11, missed: skip, overlap: allow}
params:
  day: {date: -1d}
steps:
  sum: {needs: ["orders:load"], script: echo "$day"}
  mail: {after: [sum], script: echo "sent $sum"}
