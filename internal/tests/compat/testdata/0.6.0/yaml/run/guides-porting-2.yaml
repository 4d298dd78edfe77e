params: {day: {date: 0d}}
deadline: 20h
steps:
  arrived:
    script: test -e "in/$day.csv" || echo "snooze 1m" > "$COPPICE_OUTCOME_FILE"
  load:
    after: [arrived]
    command: [./load, "in/{day}.csv"]
