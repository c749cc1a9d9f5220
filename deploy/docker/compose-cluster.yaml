# A cluster of three shards with two nodes each, and a proxy that gives applications one address. The first node forms it.
#
#     docker compose -f deploy/docker/compose-cluster.yaml up --detach --wait
#
# All containers run on one host, so this protects from crashes, not from the loss of the host.

# The volumes must not be those of compose.yaml.
name: tanist-cluster

x-node: &node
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
  healthcheck:
    test: [CMD, tanist, health, --ready]
    # Time to form the cluster.
    start_period: 1m
  # Time to save the data.
  stop_grace_period: 5m

services:
  node-1:
    <<: *node
    hostname: node-1
    volumes: ["node-1:/data"]
    ports: ["127.0.0.1:${TANIST_PORT:-6379}:6379"]
  node-2:
    <<: *node
    hostname: node-2
    volumes: ["node-2:/data"]
  node-3:
    <<: *node
    hostname: node-3
    volumes: ["node-3:/data"]
  node-4:
    <<: *node
    hostname: node-4
    volumes: ["node-4:/data"]
  node-5:
    <<: *node
    hostname: node-5
    volumes: ["node-5:/data"]
  node-6:
    <<: *node
    hostname: node-6
    volumes: ["node-6:/data"]
  proxy:
    <<: *node
    command: [tanist, proxy, --port, "6379", "--announce=127.0.0.1:${TANIST_PROXY_PORT:-6380}"]
    ports: ["127.0.0.1:${TANIST_PROXY_PORT:-6380}:6379"]
    # It answers when the cluster is formed.
    healthcheck: {test: [CMD, tanist, health, --port, "6379"], start_period: 1m}
    stop_grace_period: 15s
  # Runs only with COMPOSE_PROFILES=backup. By default, the archive is in its volume.
  backup:
    <<: *node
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
    healthcheck:
      test: [CMD, tanist, backup, list, "${TANIST_BACKUP_TO:-/data/archive}"]
      interval: 1m
      timeout: 1m
      start_period: 1h
    # Time to store the last writes.
    stop_grace_period: 15s

configs:
  # The nodes, the number of shards, and the directives.
  topology:
    file: cluster.conf

volumes:
  node-1:
  node-2:
  node-3:
  node-4:
  node-5:
  node-6:
  backup:
