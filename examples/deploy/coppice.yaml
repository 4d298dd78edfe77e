# Replace the kind with your own. This one returns its args.
queues: {default: 4}
grace: 10s
kill_after: 5s
lease: 30s
kinds:
  echo:
    command: [cat]
