# pipelines/sales.yaml
name: sales
params:
  day: {date: -1d}   # yesterday, unless you give a date
steps:
  extract:
    each: [berlin, paris, rome]
    script: |
      test -f "$DATA/$1.csv" || { echo "$1 has sent no file" >&2; exit 1; }
      grep "^$day," "$DATA/$1.csv" | cut -d, -f2
  report:
    after: [extract]
    script: echo "sales on $day were $extract" | tee "$DATA/report-$day.txt"
