# coppice.yaml
kinds:
  count:
    webhook:
      url: http://127.0.0.1:8000/jobs
      secret: {env: WEBHOOK_SECRET}
