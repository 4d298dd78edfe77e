# PostgreSQL, two workers and the console on one machine. docs/operations/deployment.md has the commands that build the
# image, write .env, and deploy a change.
name: coppice

x-database: &database
  COPPICE_DATABASE_URL: postgres://coppice:${POSTGRES_PASSWORD:?set it in .env to random letters and digits}@postgres/coppice

x-coppice: &coppice
  image: coppice
  pull_policy: never
  environment: *database
  # Compose stops services in the reverse order, so the database outlasts a drain.
  depends_on:
    postgres: {condition: service_healthy}
    migrate: {condition: service_completed_successfully}
  # After a reboot, containers start in any order, and the command exits until the database answers.
  restart: always
  read_only: true
  cap_drop: [ALL]
  security_opt: [no-new-privileges]

x-worker: &worker
  <<: *coppice
  command: [work, --config, /etc/coppice/pipelines, --reload, --grace, none, --lease, 60s, --health, "8081"]
  # The variables that your pipelines list in "secrets".
  env_file: [{path: secrets.env, required: false}]
  volumes:
    - ./pipelines:/etc/coppice/pipelines:ro,z
    - data:/var/lib/coppice
  tmpfs: ["/tmp:exec,mode=1777"]
  # A drain is killed after this time, so it must exceed your longest step.
  stop_grace_period: 24h
  healthcheck:
    # The image has no curl.
    test: [CMD-SHELL, 'bash -c ''exec 3<>/dev/tcp/127.0.0.1/8081 && printf "GET /readyz HTTP/1.0\r\n\r\n" >&3 && grep -q "^HTTP/1.. 200" <&3''']
    interval: 5s
    start_period: 1m

services:
  postgres:
    image: docker.io/library/postgres:17-bookworm
    environment:
      POSTGRES_USER: coppice
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:?set it in .env to random letters and digits}
    volumes:
      - postgres:/var/lib/postgresql/data
      - ./initdb:/docker-entrypoint-initdb.d:ro,z
    shm_size: 256m
    restart: always
    stop_grace_period: 1m
    healthcheck:
      # Over TCP, because the socket already answers while the database is being created.
      test: [CMD, pg_isready, --host, 127.0.0.1, --username, coppice]
      interval: 5s
      start_period: 5m

  migrate:
    <<: *coppice
    command: [migrate, up]
    depends_on:
      postgres: {condition: service_healthy}
    restart: "no"

  # Two services instead of two replicas, so that one can work while the other drains.
  worker-1:
    <<: *worker
    hostname: worker-1
  worker-2:
    <<: *worker
    hostname: worker-2

  console:
    <<: *coppice
    command: [serve, --listen, ":8080"]
    environment:
      <<: *database
      COPPICE_ADMIN_TOKEN: ${COPPICE_ADMIN_TOKEN:?set it in .env to 32 or more random characters}
    ports: ["127.0.0.1:8080:8080"]
    # Requests get 20 seconds to finish.
    stop_grace_period: 30s

volumes:
  postgres:
  data:
