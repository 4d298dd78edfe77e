name: sales
schedule: "30 2 * * *"
params: {day: {date: -1d}}
steps:
  load: {command: [./load, "{day}"]}
