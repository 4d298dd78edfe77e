# mail.yaml
kinds:
  send:
    script: echo "no such mailbox" >&2; exit 65
