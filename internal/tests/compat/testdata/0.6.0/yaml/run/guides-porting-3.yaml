params: {day: {date: -1d}}
steps:
  create: {command: [./cluster, create, "{day}"]}
  count: {after: [create], command: [./count, "{day}"]}
  delete: {after: [count], command: [./cluster, delete, "{day}"]}
on_failure: {command: [./cluster, delete, "{day}"]}
