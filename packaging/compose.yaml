# Settings and secrets are read from .env next to this file; see docs/running/install.md.
name: incident-commander

x-commander: &commander
  build:
    context: ..
    dockerfile: packaging/Dockerfile
    args:
      EXTRAS: ${EXTRAS:-}
  env_file: .env
  environment:
    IC_DATABASE_URL: postgresql://commander:${POSTGRES_PASSWORD:?set it in .env}@postgres/commander
    IC_OPERATOR_TOKEN: ${IC_OPERATOR_TOKEN:?set it in .env}
    IC_SECRET_KEY: ${IC_SECRET_KEY:?set it in .env}
    IC_LOG_FORMAT: ${IC_LOG_FORMAT:-json}
  init: true
  read_only: true
  tmpfs:
    - /tmp
    - /data:uid=10001,gid=10001,mode=700
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  restart: unless-stopped
  stop_grace_period: 30s
  depends_on:
    postgres:
      condition: service_healthy

services:
  app:
    <<: *commander
    ports: ["127.0.0.1:${PORT:-8000}:8000"]

  worker:
    <<: *commander
    command: [worker]

  postgres:
    image: postgres:17-bookworm
    environment:
      POSTGRES_USER: commander
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:?set it in .env}
    volumes: ["postgres:/var/lib/postgresql/data"]
    healthcheck:
      test: [CMD, pg_isready, --host=127.0.0.1, --username=commander]
      interval: 5s
      start_period: 60s
    restart: unless-stopped

volumes:
  postgres:
