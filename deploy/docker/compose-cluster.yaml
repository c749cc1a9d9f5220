# A cluster of three shards with two nodes each. The first node forms it.
#
#     TANIST_QUORUM_COMMIT=yes docker compose -f deploy/docker/compose-cluster.yaml up --detach --wait
#
# All containers run on one host, so this protects from crashes, not from the loss of the host.

# The volumes must not be those of compose.yaml.
name: tanist-cluster

x-node: &node
  image: tanist
  restart: unless-stopped
  read_only: true
  environment:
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
