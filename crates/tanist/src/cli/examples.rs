//! The examples at the end of each help. Each command follows a comment with its purpose.

/// The examples by the name of their command; that of the program is empty.
pub(super) const EXAMPLES: [(&str, &str); 33] = [
    (
        "",
        "# Start a group on this machine, and see what a crash loses
tanist up --detach
tanist drill crash --dir cluster
# Find the mistakes in a running Tanist, Redis or Valkey
tanist doctor --url redis://10.0.0.1:6379",
    ),
    (
        "up",
        "# Three nodes and three sentinels, until Ctrl-C
tanist up
# A cluster that keeps running and loses no acknowledged write
tanist up --detach --shards 3",
    ),
    (
        "down",
        "# Stop the group in ./cluster, or the one in another directory
tanist down
tanist down --dir other",
    ),
    (
        "join",
        "# Run this on each of the three hosts
tanist join 10.0.0.1 10.0.0.2 10.0.0.3",
    ),
    (
        "leave",
        "# Remove this host
tanist leave
# Remove a host that is gone
tanist leave 10.0.0.3 --sentinel 10.0.0.1,10.0.0.2",
    ),
    (
        "cluster",
        "# Show which slots would move, and then move them
tanist cluster rebalance --dry-run --url redis://10.0.0.1
tanist cluster rebalance --url redis://10.0.0.1",
    ),
    (
        "cluster create",
        "# Two shards with one replica each
tanist cluster create 10.0.0.1 10.0.0.2 10.0.0.3 10.0.0.4",
    ),
    (
        "cluster migrate",
        "# Copy a cluster of Redis to three new nodes
tanist cluster migrate --from redis://10.0.1.1 10.0.0.1 10.0.0.2 10.0.0.3",
    ),
    (
        "cluster add",
        "# Add a shard of two nodes
tanist cluster add 10.0.0.5 10.0.0.6 --cluster 10.0.0.1",
    ),
    (
        "cluster remove",
        "# Remove both nodes of a shard
tanist cluster remove 10.0.0.5:6379 10.0.0.6:6379 --cluster 10.0.0.1",
    ),
    (
        "cluster rebalance",
        "# Give each shard the same load
tanist cluster rebalance --by load --cluster 10.0.0.1",
    ),
    (
        "cluster move",
        "# Move a hundred slots to the shard of a node
tanist cluster move 0-99 --to 10.0.0.2:6379",
    ),
    (
        "cluster wait",
        "# In a container of the cluster, before others are stopped
tanist cluster wait --timeout 10min",
    ),
    (
        "status",
        "# The group in ./cluster, in this container or on this host
tanist status
# Wait until a group is healthy, through any sentinel that replies
tanist status --wait 30s --sentinel 10.0.0.1,10.0.0.2,10.0.0.3
# The group or cluster of any node, with TLS
tanist status --url rediss://10.0.0.1:6379 --cacert ca.crt",
    ),
    (
        "serve",
        "# Show a group at http://127.0.0.1:8080/
tanist serve --sentinel 10.0.0.1,10.0.0.2,10.0.0.3",
    ),
    (
        "failover",
        "# Let the best replica of a group take over, or a given one
tanist failover --sentinel 10.0.0.1
tanist failover --sentinel 10.0.0.1 --to 10.0.0.3
# The same for the shard of a cluster that has slot 0
tanist failover --cluster 10.0.0.1 --slot 0",
    ),
    (
        "watch",
        "# Fail if writes are lost, or pause for more than half a second
tanist watch --for 10min --max-gap 500ms --sentinel 10.0.0.1",
    ),
    (
        "drill",
        "# Kill the primary of a temporary group five times
tanist drill crash --runs 5
# Stop the primary of the group in ./cluster for three seconds
tanist drill hang --down-for 3s --dir cluster",
    ),
    (
        "durability",
        "# What can a group with quorum commit lose?
tanist durability --quorum-commit=no",
    ),
    (
        "design",
        "# Write the files for 200 GB that must lose nothing
tanist design --data 200gb --max-loss 0 --out design",
    ),
    (
        "doctor",
        "# Examine the group or cluster of a node
tanist doctor --url redis://10.0.0.1:6379
# Also check a requirement
tanist doctor --sentinel 10.0.0.1 --max-downtime 2s",
    ),
    (
        "check",
        "# Check a configuration, and the snapshot that it would load
tanist check tanist.conf dump.rdb",
    ),
    (
        "backup",
        "# One backup of a group or a cluster
tanist backup --to /backups/orders --url redis://10.0.0.1:6379
# Keep every second of the last two weeks
tanist backup --to s3://bucket/orders --follow --keep 14d",
    ),
    (
        "backup list",
        "# Show the times that can be restored
tanist backup list s3://bucket/orders",
    ),
    (
        "backup search",
        "# Find the writes to a key
tanist backup search s3://bucket/orders --key order:17",
    ),
    (
        "backup verify",
        "# Test that the newest point can be loaded
tanist backup verify s3://bucket/orders",
    ),
    (
        "restore",
        "# Undo a FLUSHALL
tanist restore s3://bucket/orders --before FLUSHALL --url redis://10.0.0.1
# Look at the data of a second, in a new local group
tanist restore s3://bucket/orders --at 2027-01-05T14:31:07 --into old
# Give a snapshot to a stopped node
tanist restore backup.rdb --config /etc/tanist/tanist.conf",
    ),
    (
        "set-aside",
        "# List the files of a node
tanist set-aside list /var/lib/tanist",
    ),
    (
        "health",
        "# A probe of readiness
tanist health --ready
# The same for a node on another host
tanist health --ready --url redis://10.0.0.2",
    ),
    (
        "step-down",
        "# Before this host restarts
tanist step-down --timeout 1min
# Before another host restarts
tanist step-down --url redis://10.0.0.2",
    ),
    (
        "proxy",
        "# Serve the applications of this host on port 6380
tanist proxy --bind 127.0.0.1 --sentinel 10.0.0.1,10.0.0.2,10.0.0.3
# The same for a cluster
tanist proxy --bind 127.0.0.1 --cluster 10.0.0.1,10.0.0.2,10.0.0.3",
    ),
    (
        "server",
        "# A node with a file, and another port than the file has
tanist server tanist.conf --port 6380",
    ),
    (
        "sentinel",
        "# A sentinel with its writable file
tanist sentinel sentinel.conf",
    ),
];
