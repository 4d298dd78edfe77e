kinds:
  shout:
    command: [tr, a-z, A-Z]
