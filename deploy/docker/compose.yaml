# Three data nodes with a sentinel each, and a proxy that gives applications one address.
#
#     docker compose -f deploy/docker/compose.yaml up --detach --wait
#
# All containers run on one host, so this protects from crashes, not from the loss of the host.

x-member: &member
  image: tanist
  restart: unless-stopped
  read_only: true
  environment: &variables
    TANIST_TOPOLOGY: /etc/tanist/topology.conf
    TANIST_PASSWORD: ${TANIST_PASSWORD:-}
    TANIST_QUORUM_COMMIT: ${TANIST_QUORUM_COMMIT:-}
  configs:
    - source: topology
      target: /etc/tanist/topology.conf

x-node: &node
  <<: *member
  command: [tanist-server]
  healthcheck:
    test: [CMD, tanist, health, --ready]
  # Time to save the data.
  stop_grace_period: 5m

x-sentinel: &sentinel
  <<: *member
  command: [tanist-sentinel]
  healthcheck:
    test: [CMD, tanist, health, --port, "26379"]

services:
  node-1:
    <<: *node
    hostname: node-1
    volumes: ["node-1:/data"]
  node-2:
    <<: *node
    hostname: node-2
    volumes: ["node-2:/data"]
  node-3:
    <<: *node
    hostname: node-3
    volumes: ["node-3:/data"]
  sentinel-1:
    <<: *sentinel
    hostname: sentinel-1
    volumes: ["sentinel-1:/data"]
  sentinel-2:
    <<: *sentinel
    hostname: sentinel-2
    volumes: ["sentinel-2:/data"]
  sentinel-3:
    <<: *sentinel
    hostname: sentinel-3
    volumes: ["sentinel-3:/data"]
  proxy:
    <<: *member
    command: [tanist, proxy, --port, "6379"]
    ports: ["127.0.0.1:${TANIST_PORT:-6379}:6379"]
  # Runs only with COMPOSE_PROFILES=backup. By default, the archive is in its volume.
  backup:
    <<: *member
    profiles: [backup]
    command: [tanist, backup, --follow, "--to=${TANIST_BACKUP_TO:-/data/archive}", "--keep=${TANIST_BACKUP_KEEP:-14d}",
      "--snapshot-every=${TANIST_BACKUP_SNAPSHOT_EVERY:-6h}", "--listen=0.0.0.0:9124"]
    environment:
      <<: *variables
      TMPDIR: /data
      AWS_ACCESS_KEY_ID: ${AWS_ACCESS_KEY_ID:-}
      AWS_SECRET_ACCESS_KEY: ${AWS_SECRET_ACCESS_KEY:-}
      AWS_SESSION_TOKEN: ${AWS_SESSION_TOKEN:-}
      AWS_REGION: ${AWS_REGION:-}
      AWS_ENDPOINT_URL: ${AWS_ENDPOINT_URL:-}
    volumes: ["backup:/data"]
    depends_on:
      node-1: {condition: service_healthy}
      sentinel-1: {condition: service_healthy}
    healthcheck:
      test: [CMD, tanist, backup, list, "${TANIST_BACKUP_TO:-/data/archive}"]
      interval: 1m
      timeout: 1m
      start_period: 1h
    # Time to store the last writes.
    stop_grace_period: 15s

configs:
  # The members and their directives.
  topology:
    file: topology.conf

volumes:
  node-1:
  node-2:
  node-3:
  sentinel-1:
  sentinel-2:
  sentinel-3:
  backup:
