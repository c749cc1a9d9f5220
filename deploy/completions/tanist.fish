# Print an optspec for argparse to handle cmd's options that are independent of any subcommand.
function __fish_tanist_global_optspecs
    string join \n h/help V/version
end

function __fish_tanist_needs_command
    # Figure out if the current invocation already has a command.
    set -l cmd (commandline -opc)
    set -e cmd[1]
    argparse -s (__fish_tanist_global_optspecs) -- $cmd 2>/dev/null
    or return
    if set -q argv[1]
        # Also print the command, so this can be used to figure out what it is.
        echo $argv[1]
        return 1
    end
    return 0
end

function __fish_tanist_using_subcommand
    set -l cmd (__fish_tanist_needs_command)
    test -z "$cmd"
    and return 1
    contains -- $cmd[1] $argv
end

complete -c tanist -n "__fish_tanist_needs_command" -s h -l help -d 'Print help'
complete -c tanist -n "__fish_tanist_needs_command" -s V -l version -d 'Print version'
complete -c tanist -n "__fish_tanist_needs_command" -f -a "up" -d 'Start a group or a cluster on this host and show its state; Ctrl-C stops it'
complete -c tanist -n "__fish_tanist_needs_command" -f -a "join" -d 'Make the node and the sentinel of this host members of a group, or add the node to a cluster'
complete -c tanist -n "__fish_tanist_needs_command" -f -a "leave" -d 'Remove a host from its group for good'
complete -c tanist -n "__fish_tanist_needs_command" -f -a "cluster" -d 'Create a cluster, add or remove nodes, or even out its shards'
complete -c tanist -n "__fish_tanist_needs_command" -f -a "status" -d 'Show the state of a group or a cluster'
complete -c tanist -n "__fish_tanist_needs_command" -f -a "serve" -d 'Show the state of a group or a cluster in a browser'
complete -c tanist -n "__fish_tanist_needs_command" -f -a "failover" -d 'Replace the primary of a group or a shard, without losing a write'
complete -c tanist -n "__fish_tanist_needs_command" -f -a "watch" -d 'Write to a group, or to each shard of a cluster, while you work on it, and report gaps and lost writes'
complete -c tanist -n "__fish_tanist_needs_command" -f -a "down" -d 'Stop a group and keep its data'
complete -c tanist -n "__fish_tanist_needs_command" -f -a "drill" -d 'Make the primary fail and report which writes were lost'
complete -c tanist -n "__fish_tanist_needs_command" -f -a "durability" -d 'Show how many acknowledged writes a group with these settings can lose'
complete -c tanist -n "__fish_tanist_needs_command" -f -a "design" -d 'Design a deployment from requirements, or check one against them'
complete -c tanist -n "__fish_tanist_needs_command" -f -a "doctor" -d 'Find the mistakes in a running group or cluster'
complete -c tanist -n "__fish_tanist_needs_command" -f -a "check" -d 'Check files or a whole group before a start'
complete -c tanist -n "__fish_tanist_needs_command" -f -a "backup" -d 'Back up a group or a cluster to a directory or to S3, once or continuously'
complete -c tanist -n "__fish_tanist_needs_command" -f -a "restore" -d 'Return to the data of a backup'
complete -c tanist -n "__fish_tanist_needs_command" -f -a "set-aside" -d 'List, print and delete the data that nodes have set aside'
complete -c tanist -n "__fish_tanist_needs_command" -f -a "health" -d 'Check whether the node or sentinel on this host answers'
complete -c tanist -n "__fish_tanist_needs_command" -f -a "step-down" -d 'Move the primary to another host, if it is the node on this host'
complete -c tanist -n "__fish_tanist_needs_command" -f -a "proxy" -d 'Give applications one address, and keep their connections through failovers'
complete -c tanist -n "__fish_tanist_needs_command" -f -a "server" -d 'Run one node, like redis-server'
complete -c tanist -n "__fish_tanist_needs_command" -f -a "sentinel" -d 'Run one sentinel, like redis-sentinel'
complete -c tanist -n "__fish_tanist_needs_command" -f -a "container" -d 'Run a program as the entry point of a container'
complete -c tanist -n "__fish_tanist_using_subcommand up" -l topology -d 'File that describes the group: its members and their directives. Each of its hosts gets a loopback address' -r -F
complete -c tanist -n "__fish_tanist_using_subcommand up" -l shards -d 'Start a cluster with this many shards instead of a group with sentinels' -r
complete -c tanist -n "__fish_tanist_using_subcommand up" -l nodes -d 'Number of nodes: one primary, the others replicas [default in a new group: 3; in each shard of a cluster: 2]' -r
complete -c tanist -n "__fish_tanist_using_subcommand up" -l sentinels -d 'Number of sentinels [default in a new group: 3]' -r
complete -c tanist -n "__fish_tanist_using_subcommand up" -l dir -d 'Directory for data, configuration and logs; created if missing' -r -F
complete -c tanist -n "__fish_tanist_using_subcommand up" -l port -d 'Port of the first node; the others follow [default in a new group: 6379]' -r
complete -c tanist -n "__fish_tanist_using_subcommand up" -l sentinel-port -d 'Port of the first sentinel; the others follow [default in a new group: 26379]' -r
complete -c tanist -n "__fish_tanist_using_subcommand up" -l proxy-port -d 'Port of the proxy [default: its last one, or 6378 with the default --port, or any free one]' -r
complete -c tanist -n "__fish_tanist_using_subcommand up" -l name -d 'Name that clients send to the sentinels [default in a new group: tanist]' -r
complete -c tanist -n "__fish_tanist_using_subcommand up" -l down-after -d 'How long a node must be unreachable before the sentinels consider it down; a bare number means milliseconds [default in a new group: 1s]' -r
complete -c tanist -n "__fish_tanist_using_subcommand up" -l quorum-commit -d 'Acknowledge a write when a majority of the nodes has it; =no replicates asynchronously, as Redis does [default: yes, or the nodes\' \'quorum-commit auto\' if they do not sync each write or are too few]' -r
complete -c tanist -n "__fish_tanist_using_subcommand up" -l directive -d 'Directive for every node, \'NAME VALUE\'; can be repeated' -r
complete -c tanist -n "__fish_tanist_using_subcommand up" -l sentinel-directive -d 'Directive for every sentinel; %name% is the group\'s name; can be repeated' -r
complete -c tanist -n "__fish_tanist_using_subcommand up" -l server-bin -d 'Server program to run, such as /usr/bin/redis-server [default in a new group: Tanist]' -r -F
complete -c tanist -n "__fish_tanist_using_subcommand up" -l sentinel-bin -d 'Sentinel program to run, such as /usr/bin/redis-sentinel [default in a new group: Tanist]' -r -F
complete -c tanist -n "__fish_tanist_using_subcommand up" -l tls -d 'Use TLS for all connections, with new certificates in the directory \'tls\''
complete -c tanist -n "__fish_tanist_using_subcommand up" -l detach -d 'Return when the group is ready; stop it with `tanist down`'
complete -c tanist -n "__fish_tanist_using_subcommand up" -s h -l help -d 'Print help'
complete -c tanist -n "__fish_tanist_using_subcommand join" -l name -d 'Name of the group [default: TANIST_GROUP, that of the running group, or mymaster]' -r
complete -c tanist -n "__fish_tanist_using_subcommand join" -l shards -d 'Create a cluster with this many shards, unless a listed host is in one' -r
complete -c tanist -n "__fish_tanist_using_subcommand join" -l quorum-commit -d 'Acknowledge a write when a majority of the nodes has it; =no replicates asynchronously, as Redis does [default: yes, or the nodes\' \'quorum-commit auto\' if they do not sync each write or are too few]' -r
complete -c tanist -n "__fish_tanist_using_subcommand join" -l sentinel-port -d 'Port of the sentinels [default: that in /etc/tanist/sentinel.conf, or that of the running group]' -r
complete -c tanist -n "__fish_tanist_using_subcommand join" -l user -d 'Log in to the nodes as this user, which needs all permissions [default: TANIST_USER, or default]' -r
complete -c tanist -n "__fish_tanist_using_subcommand join" -l sentinel-user -d 'Log in to the sentinels as this user, which needs all permissions [default: TANIST_SENTINEL_USER, or default]' -r
complete -c tanist -n "__fish_tanist_using_subcommand join" -l cacert -d 'Certificates of the authorities that issued those of the servers [default: the authorities of this system]' -r
complete -c tanist -n "__fish_tanist_using_subcommand join" -l cert -d 'Certificate to show to the servers (tls-auth-clients)' -r
complete -c tanist -n "__fish_tanist_using_subcommand join" -l key -d 'Key of that certificate; TANIST_TLS_KEY_FILE_PASS has its password if it is encrypted' -r
complete -c tanist -n "__fish_tanist_using_subcommand join" -l existing -d 'Fail instead of beginning a new group; use it on a host that was reinstalled'
complete -c tanist -n "__fish_tanist_using_subcommand join" -l discard-data -d 'Replace the data of this host\'s node with that of the group'
complete -c tanist -n "__fish_tanist_using_subcommand join" -l own-settings -d 'Do not copy the users and settings of the group\'s nodes'
complete -c tanist -n "__fish_tanist_using_subcommand join" -l tls -d 'Connect with TLS, as rediss:// and the following options also do'
complete -c tanist -n "__fish_tanist_using_subcommand join" -l any-host -d 'Accept certificates of the authorities for any host'
complete -c tanist -n "__fish_tanist_using_subcommand join" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c tanist -n "__fish_tanist_using_subcommand leave" -l port -d 'Port of the node that leaves [default: that in TANIST_TOPOLOGY, or 6379]' -r
complete -c tanist -n "__fish_tanist_using_subcommand leave" -l timeout -d 'How long to wait for each step; a bare number means seconds' -r
complete -c tanist -n "__fish_tanist_using_subcommand leave" -s u -l node -l url -d 'Any node or sentinel, as HOST:PORT or as a URL such as rediss://USER:PASSWORD@HOST:PORT' -r
complete -c tanist -n "__fish_tanist_using_subcommand leave" -l sentinel -d 'Sentinels of a group, as HOST:PORT or as URLs, with commas between them' -r
complete -c tanist -n "__fish_tanist_using_subcommand leave" -l cluster -d 'Nodes of a cluster, as HOST:PORT or as URLs, with commas between them' -r
complete -c tanist -n "__fish_tanist_using_subcommand leave" -l dir -d 'Directory of a group or cluster that `tanist up` has started' -r -F
complete -c tanist -n "__fish_tanist_using_subcommand leave" -l name -d 'Name of the group, if its sentinels have several' -r
complete -c tanist -n "__fish_tanist_using_subcommand leave" -l user -d 'Log in to the nodes as this user, which needs all permissions [default: TANIST_USER, or default]' -r
complete -c tanist -n "__fish_tanist_using_subcommand leave" -l sentinel-user -d 'Log in to the sentinels as this user, which needs all permissions [default: TANIST_SENTINEL_USER, or default]' -r
complete -c tanist -n "__fish_tanist_using_subcommand leave" -l cacert -d 'Certificates of the authorities that issued those of the servers [default: the authorities of this system]' -r
complete -c tanist -n "__fish_tanist_using_subcommand leave" -l cert -d 'Certificate to show to the servers (tls-auth-clients)' -r
complete -c tanist -n "__fish_tanist_using_subcommand leave" -l key -d 'Key of that certificate; TANIST_TLS_KEY_FILE_PASS has its password if it is encrypted' -r
complete -c tanist -n "__fish_tanist_using_subcommand leave" -l tls -d 'Connect with TLS, as rediss:// and the following options also do'
complete -c tanist -n "__fish_tanist_using_subcommand leave" -l any-host -d 'Accept certificates of the authorities for any host'
complete -c tanist -n "__fish_tanist_using_subcommand leave" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and not __fish_seen_subcommand_from create migrate add remove rebalance move wait" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and not __fish_seen_subcommand_from create migrate add remove rebalance move wait" -f -a "create" -d 'Make a cluster of empty nodes'
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and not __fish_seen_subcommand_from create migrate add remove rebalance move wait" -f -a "migrate" -d 'Copy a running cluster of Redis or Valkey, and end its writes'
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and not __fish_seen_subcommand_from create migrate add remove rebalance move wait" -f -a "add" -d 'Add empty nodes to a cluster, and move slots to the new shards'
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and not __fish_seen_subcommand_from create migrate add remove rebalance move wait" -f -a "remove" -d 'Remove nodes from a cluster, and empty them'
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and not __fish_seen_subcommand_from create migrate add remove rebalance move wait" -f -a "rebalance" -d 'Move slots until the shards that have some are even'
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and not __fish_seen_subcommand_from create migrate add remove rebalance move wait" -f -a "move" -d 'Move these slots with their keys to one shard'
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and not __fish_seen_subcommand_from create migrate add remove rebalance move wait" -f -a "wait" -d 'Wait until a cluster of containers has no nodes but those in its description'
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from create" -l replicas -d 'Number of replicas in a shard' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from create" -l quorum-commit -d 'Acknowledge a write when a majority of the nodes has it; =no replicates asynchronously, as Redis does [default: yes, or the nodes\' \'quorum-commit auto\' if they do not sync each write or are too few]' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from create" -l timeout -d 'How long to wait for the nodes to agree and for a replica to be in sync; a bare number means seconds' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from create" -l user -d 'Log in as this user, which needs all permissions [default: TANIST_USER, or default]' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from create" -l cacert -d 'Certificates of the authorities that issued those of the servers [default: the authorities of this system]' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from create" -l cert -d 'Certificate to show to the servers (tls-auth-clients)' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from create" -l key -d 'Key of that certificate; TANIST_TLS_KEY_FILE_PASS has its password if it is encrypted' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from create" -l dry-run -d 'Only show the plan'
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from create" -l yes -d 'Carry out the plan without asking'
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from create" -l tls -d 'Connect with TLS, as rediss:// and the following options also do'
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from create" -l any-host -d 'Accept certificates of the authorities for any host'
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from create" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from migrate" -l from -d 'A node of the old cluster, as HOST:PORT or as a URL' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from migrate" -l source-user -d 'Log in to the old cluster as this user, which needs all permissions [default: as to the new nodes]' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from migrate" -l timeout -d 'How long to wait for the nodes to agree and for a replica to be in sync; a bare number means seconds' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from migrate" -l user -d 'Log in as this user, which needs all permissions [default: TANIST_USER, or default]' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from migrate" -l cacert -d 'Certificates of the authorities that issued those of the servers [default: the authorities of this system]' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from migrate" -l cert -d 'Certificate to show to the servers (tls-auth-clients)' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from migrate" -l key -d 'Key of that certificate; TANIST_TLS_KEY_FILE_PASS has its password if it is encrypted' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from migrate" -l discard-data -d 'Delete the keys of the new cluster first, such as those of an earlier attempt'
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from migrate" -l dry-run -d 'Only show the plan'
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from migrate" -l yes -d 'Carry out the plan without asking'
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from migrate" -l tls -d 'Connect with TLS, as rediss:// and the following options also do'
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from migrate" -l any-host -d 'Accept certificates of the authorities for any host'
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from migrate" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from add" -l replicas -d 'Number of replicas in a shard [default: as in most shards]' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from add" -s u -l node -l url -d 'Any node or sentinel, as HOST:PORT or as a URL such as rediss://USER:PASSWORD@HOST:PORT' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from add" -l cluster -d 'Nodes of a cluster, as HOST:PORT or as URLs, with commas between them' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from add" -l dir -d 'Directory of a group or cluster that `tanist up` has started' -r -F
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from add" -l by -d 'What the shards get equal parts of' -r -f -a "memory\t'The bytes of the keys and values'
load\t'The processor time of the commands during five seconds; needs cluster-slot-stats-enabled'
keys\t'The number of keys'
slots\t'The number of slots'"
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from add" -l tolerance -d 'Move nothing if all shards are within this many percent of an equal part' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from add" -l timeout -d 'How long to wait for the nodes to agree and for a replica to be in sync; a bare number means seconds' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from add" -l user -d 'Log in as this user, which needs all permissions [default: TANIST_USER, or default]' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from add" -l cacert -d 'Certificates of the authorities that issued those of the servers [default: the authorities of this system]' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from add" -l cert -d 'Certificate to show to the servers (tls-auth-clients)' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from add" -l key -d 'Key of that certificate; TANIST_TLS_KEY_FILE_PASS has its password if it is encrypted' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from add" -l sentinel -d 'Sentinels of a group, as HOST:PORT or as URLs, with commas between them' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from add" -l dry-run -d 'Only show the plan'
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from add" -l yes -d 'Carry out the plan without asking'
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from add" -l tls -d 'Connect with TLS, as rediss:// and the following options also do'
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from add" -l any-host -d 'Accept certificates of the authorities for any host'
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from add" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from remove" -s u -l node -l url -d 'Any node or sentinel, as HOST:PORT or as a URL such as rediss://USER:PASSWORD@HOST:PORT' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from remove" -l cluster -d 'Nodes of a cluster, as HOST:PORT or as URLs, with commas between them' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from remove" -l dir -d 'Directory of a group or cluster that `tanist up` has started' -r -F
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from remove" -l by -d 'What the shards get equal parts of' -r -f -a "memory\t'The bytes of the keys and values'
load\t'The processor time of the commands during five seconds; needs cluster-slot-stats-enabled'
keys\t'The number of keys'
slots\t'The number of slots'"
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from remove" -l tolerance -d 'Move nothing if all shards are within this many percent of an equal part' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from remove" -l timeout -d 'How long to wait for the nodes to agree and for a replica to be in sync; a bare number means seconds' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from remove" -l user -d 'Log in as this user, which needs all permissions [default: TANIST_USER, or default]' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from remove" -l cacert -d 'Certificates of the authorities that issued those of the servers [default: the authorities of this system]' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from remove" -l cert -d 'Certificate to show to the servers (tls-auth-clients)' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from remove" -l key -d 'Key of that certificate; TANIST_TLS_KEY_FILE_PASS has its password if it is encrypted' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from remove" -l sentinel -d 'Sentinels of a group, as HOST:PORT or as URLs, with commas between them' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from remove" -l dry-run -d 'Only show the plan'
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from remove" -l yes -d 'Carry out the plan without asking'
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from remove" -l tls -d 'Connect with TLS, as rediss:// and the following options also do'
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from remove" -l any-host -d 'Accept certificates of the authorities for any host'
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from remove" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from rebalance" -s u -l node -l url -d 'Any node or sentinel, as HOST:PORT or as a URL such as rediss://USER:PASSWORD@HOST:PORT' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from rebalance" -l cluster -d 'Nodes of a cluster, as HOST:PORT or as URLs, with commas between them' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from rebalance" -l dir -d 'Directory of a group or cluster that `tanist up` has started' -r -F
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from rebalance" -l by -d 'What the shards get equal parts of' -r -f -a "memory\t'The bytes of the keys and values'
load\t'The processor time of the commands during five seconds; needs cluster-slot-stats-enabled'
keys\t'The number of keys'
slots\t'The number of slots'"
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from rebalance" -l tolerance -d 'Move nothing if all shards are within this many percent of an equal part' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from rebalance" -l timeout -d 'How long to wait for the nodes to agree and for a replica to be in sync; a bare number means seconds' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from rebalance" -l user -d 'Log in as this user, which needs all permissions [default: TANIST_USER, or default]' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from rebalance" -l cacert -d 'Certificates of the authorities that issued those of the servers [default: the authorities of this system]' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from rebalance" -l cert -d 'Certificate to show to the servers (tls-auth-clients)' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from rebalance" -l key -d 'Key of that certificate; TANIST_TLS_KEY_FILE_PASS has its password if it is encrypted' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from rebalance" -l sentinel -d 'Sentinels of a group, as HOST:PORT or as URLs, with commas between them' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from rebalance" -l dry-run -d 'Only show the plan'
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from rebalance" -l yes -d 'Carry out the plan without asking'
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from rebalance" -l tls -d 'Connect with TLS, as rediss:// and the following options also do'
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from rebalance" -l any-host -d 'Accept certificates of the authorities for any host'
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from rebalance" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from move" -l to -d 'Any node of the shard that gets them, as HOST:PORT or as a URL' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from move" -l timeout -d 'How long to wait for the nodes to agree and for a replica to be in sync; a bare number means seconds' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from move" -l user -d 'Log in as this user, which needs all permissions [default: TANIST_USER, or default]' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from move" -l cacert -d 'Certificates of the authorities that issued those of the servers [default: the authorities of this system]' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from move" -l cert -d 'Certificate to show to the servers (tls-auth-clients)' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from move" -l key -d 'Key of that certificate; TANIST_TLS_KEY_FILE_PASS has its password if it is encrypted' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from move" -l dry-run -d 'Only show the plan'
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from move" -l yes -d 'Carry out the plan without asking'
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from move" -l tls -d 'Connect with TLS, as rediss:// and the following options also do'
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from move" -l any-host -d 'Accept certificates of the authorities for any host'
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from move" -s h -l help -d 'Print help'
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from wait" -l timeout -d 'Give up after this time; a bare number means seconds [default: never]' -r
complete -c tanist -n "__fish_tanist_using_subcommand cluster; and __fish_seen_subcommand_from wait" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c tanist -n "__fish_tanist_using_subcommand status" -l wait -d 'Wait up to this time until the group is healthy; a bare number means seconds' -r
complete -c tanist -n "__fish_tanist_using_subcommand status" -s u -l node -l url -d 'Any node or sentinel, as HOST:PORT or as a URL such as rediss://USER:PASSWORD@HOST:PORT' -r
complete -c tanist -n "__fish_tanist_using_subcommand status" -l sentinel -d 'Sentinels of a group, as HOST:PORT or as URLs, with commas between them' -r
complete -c tanist -n "__fish_tanist_using_subcommand status" -l cluster -d 'Nodes of a cluster, as HOST:PORT or as URLs, with commas between them' -r
complete -c tanist -n "__fish_tanist_using_subcommand status" -l dir -d 'Directory of a group or cluster that `tanist up` has started' -r -F
complete -c tanist -n "__fish_tanist_using_subcommand status" -l name -d 'Name of the group, if its sentinels have several' -r
complete -c tanist -n "__fish_tanist_using_subcommand status" -l user -d 'Log in to the nodes as this user, which needs all permissions [default: TANIST_USER, or default]' -r
complete -c tanist -n "__fish_tanist_using_subcommand status" -l sentinel-user -d 'Log in to the sentinels as this user, which needs all permissions [default: TANIST_SENTINEL_USER, or default]' -r
complete -c tanist -n "__fish_tanist_using_subcommand status" -l cacert -d 'Certificates of the authorities that issued those of the servers [default: the authorities of this system]' -r
complete -c tanist -n "__fish_tanist_using_subcommand status" -l cert -d 'Certificate to show to the servers (tls-auth-clients)' -r
complete -c tanist -n "__fish_tanist_using_subcommand status" -l key -d 'Key of that certificate; TANIST_TLS_KEY_FILE_PASS has its password if it is encrypted' -r
complete -c tanist -n "__fish_tanist_using_subcommand status" -l json -d 'Print the status as JSON'
complete -c tanist -n "__fish_tanist_using_subcommand status" -l agree -d 'Require only that all members agree, for a group that is too small to survive a failure'
complete -c tanist -n "__fish_tanist_using_subcommand status" -l tls -d 'Connect with TLS, as rediss:// and the following options also do'
complete -c tanist -n "__fish_tanist_using_subcommand status" -l any-host -d 'Accept certificates of the authorities for any host'
complete -c tanist -n "__fish_tanist_using_subcommand status" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c tanist -n "__fish_tanist_using_subcommand serve" -l listen -d 'Address to listen on' -r
complete -c tanist -n "__fish_tanist_using_subcommand serve" -l allow-host -d 'A public name under which browsers reach the page; IP addresses and private names are always accepted' -r
complete -c tanist -n "__fish_tanist_using_subcommand serve" -s u -l node -l url -d 'Any node or sentinel, as HOST:PORT or as a URL such as rediss://USER:PASSWORD@HOST:PORT' -r
complete -c tanist -n "__fish_tanist_using_subcommand serve" -l sentinel -d 'Sentinels of a group, as HOST:PORT or as URLs, with commas between them' -r
complete -c tanist -n "__fish_tanist_using_subcommand serve" -l cluster -d 'Nodes of a cluster, as HOST:PORT or as URLs, with commas between them' -r
complete -c tanist -n "__fish_tanist_using_subcommand serve" -l dir -d 'Directory of a group or cluster that `tanist up` has started' -r -F
complete -c tanist -n "__fish_tanist_using_subcommand serve" -l name -d 'Name of the group, if its sentinels have several' -r
complete -c tanist -n "__fish_tanist_using_subcommand serve" -l user -d 'Log in to the nodes as this user, which needs all permissions [default: TANIST_USER, or default]' -r
complete -c tanist -n "__fish_tanist_using_subcommand serve" -l sentinel-user -d 'Log in to the sentinels as this user, which needs all permissions [default: TANIST_SENTINEL_USER, or default]' -r
complete -c tanist -n "__fish_tanist_using_subcommand serve" -l cacert -d 'Certificates of the authorities that issued those of the servers [default: the authorities of this system]' -r
complete -c tanist -n "__fish_tanist_using_subcommand serve" -l cert -d 'Certificate to show to the servers (tls-auth-clients)' -r
complete -c tanist -n "__fish_tanist_using_subcommand serve" -l key -d 'Key of that certificate; TANIST_TLS_KEY_FILE_PASS has its password if it is encrypted' -r
complete -c tanist -n "__fish_tanist_using_subcommand serve" -l tls -d 'Connect with TLS, as rediss:// and the following options also do'
complete -c tanist -n "__fish_tanist_using_subcommand serve" -l any-host -d 'Accept certificates of the authorities for any host'
complete -c tanist -n "__fish_tanist_using_subcommand serve" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c tanist -n "__fish_tanist_using_subcommand failover" -l to -d 'The replica that becomes the primary [default: the best one]' -r
complete -c tanist -n "__fish_tanist_using_subcommand failover" -l shard -d 'In a cluster: any node of the shard' -r
complete -c tanist -n "__fish_tanist_using_subcommand failover" -l slot -d 'In a cluster: any slot of the shard' -r
complete -c tanist -n "__fish_tanist_using_subcommand failover" -l timeout -d 'How long to wait for the new primary; a bare number means seconds' -r
complete -c tanist -n "__fish_tanist_using_subcommand failover" -s u -l node -l url -d 'Any node or sentinel, as HOST:PORT or as a URL such as rediss://USER:PASSWORD@HOST:PORT' -r
complete -c tanist -n "__fish_tanist_using_subcommand failover" -l sentinel -d 'Sentinels of a group, as HOST:PORT or as URLs, with commas between them' -r
complete -c tanist -n "__fish_tanist_using_subcommand failover" -l cluster -d 'Nodes of a cluster, as HOST:PORT or as URLs, with commas between them' -r
complete -c tanist -n "__fish_tanist_using_subcommand failover" -l dir -d 'Directory of a group or cluster that `tanist up` has started' -r -F
complete -c tanist -n "__fish_tanist_using_subcommand failover" -l name -d 'Name of the group, if its sentinels have several' -r
complete -c tanist -n "__fish_tanist_using_subcommand failover" -l user -d 'Log in to the nodes as this user, which needs all permissions [default: TANIST_USER, or default]' -r
complete -c tanist -n "__fish_tanist_using_subcommand failover" -l sentinel-user -d 'Log in to the sentinels as this user, which needs all permissions [default: TANIST_SENTINEL_USER, or default]' -r
complete -c tanist -n "__fish_tanist_using_subcommand failover" -l cacert -d 'Certificates of the authorities that issued those of the servers [default: the authorities of this system]' -r
complete -c tanist -n "__fish_tanist_using_subcommand failover" -l cert -d 'Certificate to show to the servers (tls-auth-clients)' -r
complete -c tanist -n "__fish_tanist_using_subcommand failover" -l key -d 'Key of that certificate; TANIST_TLS_KEY_FILE_PASS has its password if it is encrypted' -r
complete -c tanist -n "__fish_tanist_using_subcommand failover" -l allow-lost-writes -d 'Switch over even if that can lose writes: with only sentinels of Redis, or if the primary cannot be reached'
complete -c tanist -n "__fish_tanist_using_subcommand failover" -l tls -d 'Connect with TLS, as rediss:// and the following options also do'
complete -c tanist -n "__fish_tanist_using_subcommand failover" -l any-host -d 'Accept certificates of the authorities for any host'
complete -c tanist -n "__fish_tanist_using_subcommand failover" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c tanist -n "__fish_tanist_using_subcommand watch" -l for -d 'End after this time; a bare number means seconds' -r
complete -c tanist -n "__fish_tanist_using_subcommand watch" -l writers -d 'Number of clients that write; in a cluster, to each shard' -r
complete -c tanist -n "__fish_tanist_using_subcommand watch" -l rate -d 'Writes per second and client' -r
complete -c tanist -n "__fish_tanist_using_subcommand watch" -l max-gap -d 'Longest accepted time without an acknowledged write; a bare number means milliseconds' -r
complete -c tanist -n "__fish_tanist_using_subcommand watch" -s u -l node -l url -d 'Any node or sentinel, as HOST:PORT or as a URL such as rediss://USER:PASSWORD@HOST:PORT' -r
complete -c tanist -n "__fish_tanist_using_subcommand watch" -l sentinel -d 'Sentinels of a group, as HOST:PORT or as URLs, with commas between them' -r
complete -c tanist -n "__fish_tanist_using_subcommand watch" -l cluster -d 'Nodes of a cluster, as HOST:PORT or as URLs, with commas between them' -r
complete -c tanist -n "__fish_tanist_using_subcommand watch" -l dir -d 'Directory of a group or cluster that `tanist up` has started' -r -F
complete -c tanist -n "__fish_tanist_using_subcommand watch" -l name -d 'Name of the group, if its sentinels have several' -r
complete -c tanist -n "__fish_tanist_using_subcommand watch" -l cacert -d 'Certificates of the authorities that issued those of the servers [default: the authorities of this system]' -r
complete -c tanist -n "__fish_tanist_using_subcommand watch" -l cert -d 'Certificate to show to the servers (tls-auth-clients)' -r
complete -c tanist -n "__fish_tanist_using_subcommand watch" -l key -d 'Key of that certificate; TANIST_TLS_KEY_FILE_PASS has its password if it is encrypted' -r
complete -c tanist -n "__fish_tanist_using_subcommand watch" -l user -d 'Log in to the nodes as this user, which needs all permissions [default: TANIST_USER, or default]' -r
complete -c tanist -n "__fish_tanist_using_subcommand watch" -l sentinel-user -d 'Log in to the sentinels as this user, which needs all permissions [default: TANIST_SENTINEL_USER, or default]' -r
complete -c tanist -n "__fish_tanist_using_subcommand watch" -l accept-loss -d 'Also write so many keys that the group can evict its own'
complete -c tanist -n "__fish_tanist_using_subcommand watch" -l json -d 'Print the report as JSON'
complete -c tanist -n "__fish_tanist_using_subcommand watch" -l tls -d 'Connect with TLS, as rediss:// and the following options also do'
complete -c tanist -n "__fish_tanist_using_subcommand watch" -l any-host -d 'Accept certificates of the authorities for any host'
complete -c tanist -n "__fish_tanist_using_subcommand watch" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c tanist -n "__fish_tanist_using_subcommand down" -l dir -d 'Directory of the group' -r -F
complete -c tanist -n "__fish_tanist_using_subcommand down" -l force -d 'Kill nodes that cannot save their data; unsaved data is lost'
complete -c tanist -n "__fish_tanist_using_subcommand down" -s h -l help -d 'Print help'
complete -c tanist -n "__fish_tanist_using_subcommand drill" -l runs -d 'Number of runs; with several, the report shows medians' -r
complete -c tanist -n "__fish_tanist_using_subcommand drill" -l writers -d 'Number of clients that write' -r
complete -c tanist -n "__fish_tanist_using_subcommand drill" -l confirming -d 'How many of these clients send WAIT 1 after each write' -r
complete -c tanist -n "__fish_tanist_using_subcommand drill" -l pipeline -d 'Writes that a client sends before it reads the replies' -r
complete -c tanist -n "__fish_tanist_using_subcommand drill" -l rate -d 'Maximum writes per second and client [default: no limit]' -r
complete -c tanist -n "__fish_tanist_using_subcommand drill" -l warm-up -d 'Time of writing before the fault; a bare number means milliseconds' -r
complete -c tanist -n "__fish_tanist_using_subcommand drill" -l patience -d 'Time limit for the failover, and then for the recovery; a bare number means seconds' -r
complete -c tanist -n "__fish_tanist_using_subcommand drill" -l down-for -d 'How long the primary stays down, stopped or cut off; a bare number means milliseconds [default: 0 for reboot and outage, 8s for cut-off, else until the failover is complete]' -r
complete -c tanist -n "__fish_tanist_using_subcommand drill" -s u -l node -l url -d 'Any node or sentinel, as HOST:PORT or as a URL such as rediss://USER:PASSWORD@HOST:PORT' -r
complete -c tanist -n "__fish_tanist_using_subcommand drill" -l sentinel -d 'Sentinels of a group, as HOST:PORT or as URLs, with commas between them' -r
complete -c tanist -n "__fish_tanist_using_subcommand drill" -l cluster -d 'Nodes of a cluster, as HOST:PORT or as URLs, with commas between them' -r
complete -c tanist -n "__fish_tanist_using_subcommand drill" -l dir -d 'Directory of a group or cluster that `tanist up` has started' -r -F
complete -c tanist -n "__fish_tanist_using_subcommand drill" -l name -d 'Name of the group, if its sentinels have several' -r
complete -c tanist -n "__fish_tanist_using_subcommand drill" -l cacert -d 'Certificates of the authorities that issued those of the servers [default: the authorities of this system]' -r
complete -c tanist -n "__fish_tanist_using_subcommand drill" -l cert -d 'Certificate to show to the servers (tls-auth-clients)' -r
complete -c tanist -n "__fish_tanist_using_subcommand drill" -l key -d 'Key of that certificate; TANIST_TLS_KEY_FILE_PASS has its password if it is encrypted' -r
complete -c tanist -n "__fish_tanist_using_subcommand drill" -l down-after -d 'down-after-milliseconds of the sentinels, or cluster-node-timeout; a bare number means milliseconds [default: 1s, and silent-after-milliseconds 300]' -r
complete -c tanist -n "__fish_tanist_using_subcommand drill" -l shards -d 'Test a cluster with this many shards instead of a group with sentinels; the fault hits the first shard' -r
complete -c tanist -n "__fish_tanist_using_subcommand drill" -l nodes -d 'Number of nodes, at least 2 [default: 3; in each shard of a cluster: 2]' -r
complete -c tanist -n "__fish_tanist_using_subcommand drill" -l sentinels -d 'Number of sentinels [default: 3]' -r
complete -c tanist -n "__fish_tanist_using_subcommand drill" -l port -d 'First port of the temporary group; the others follow [default: any free ports]' -r
complete -c tanist -n "__fish_tanist_using_subcommand drill" -l quorum-commit -d 'Acknowledge a write when a majority of the nodes has it; =no replicates asynchronously, as Redis does [default: yes, or the nodes\' \'quorum-commit auto\' if they do not sync each write or are too few]' -r
complete -c tanist -n "__fish_tanist_using_subcommand drill" -l directive -d 'Directive for every node, \'NAME VALUE\'; can be repeated' -r
complete -c tanist -n "__fish_tanist_using_subcommand drill" -l sentinel-directive -d 'Directive for every sentinel; %name% is the group\'s name; can be repeated' -r
complete -c tanist -n "__fish_tanist_using_subcommand drill" -l server-bin -d 'Server program to test, such as /usr/bin/redis-server [default: Tanist]' -r -F
complete -c tanist -n "__fish_tanist_using_subcommand drill" -l sentinel-bin -d 'Sentinel program to test, such as /usr/bin/redis-sentinel [default: Tanist]' -r -F
complete -c tanist -n "__fish_tanist_using_subcommand drill" -l user -d 'Log in to the nodes as this user, which needs all permissions [default: TANIST_USER, or default]' -r
complete -c tanist -n "__fish_tanist_using_subcommand drill" -l sentinel-user -d 'Log in to the sentinels as this user, which needs all permissions [default: TANIST_SENTINEL_USER, or default]' -r
complete -c tanist -n "__fish_tanist_using_subcommand drill" -l json -d 'Print the report as JSON'
complete -c tanist -n "__fish_tanist_using_subcommand drill" -l accept-loss -d 'Also run a drill that evicts or deletes the group\'s own data, such as an outage without append-only files'
complete -c tanist -n "__fish_tanist_using_subcommand drill" -l coordinated -d 'Send SENTINEL FAILOVER with COORDINATED, for Valkey; Tanist\'s failover is always coordinated'
complete -c tanist -n "__fish_tanist_using_subcommand drill" -l proxy -d 'Let as many clients again write through tanist proxy, and report their errors and duplicates'
complete -c tanist -n "__fish_tanist_using_subcommand drill" -l tls -d 'Connect with TLS, as rediss:// and the following options also do'
complete -c tanist -n "__fish_tanist_using_subcommand drill" -l any-host -d 'Accept certificates of the authorities for any host'
complete -c tanist -n "__fish_tanist_using_subcommand drill" -l proxies -d 'For cut-off: connect the hosts through local proxies, also as root'
complete -c tanist -n "__fish_tanist_using_subcommand drill" -l keep -d 'Keep the directory of the temporary group'
complete -c tanist -n "__fish_tanist_using_subcommand drill" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c tanist -n "__fish_tanist_using_subcommand durability" -l fault -d 'Fault to test; can be repeated [default: all but full-disk]' -r -f -a "crash\t'Kill the primary (SIGKILL); start it again after the failover'
hang\t'Stop the primary (SIGSTOP); continue it after the failover'
reboot\t'Kill the primary, delete its data and start it again at once'
planned\t'Replace the primary with SENTINEL FAILOVER or CLUSTER FAILOVER; no write may be lost'
cut-off\t'Separate the primary and the clients on its host from the group; reconnect them later'
outage\t'Kill all nodes at once and start them again'
full-disk\t'Let all writes to the primary\'s files fail until the failover; no write may be lost'"
complete -c tanist -n "__fish_tanist_using_subcommand durability" -l writers -d 'Number of clients that write' -r
complete -c tanist -n "__fish_tanist_using_subcommand durability" -l rate -d 'Maximum writes per second and client [default: no limit]' -r
complete -c tanist -n "__fish_tanist_using_subcommand durability" -l down-after -d 'down-after-milliseconds of the sentinels, or cluster-node-timeout; a bare number means milliseconds [default: 1s, and silent-after-milliseconds 300]' -r
complete -c tanist -n "__fish_tanist_using_subcommand durability" -l shards -d 'Test a cluster with this many shards instead of a group with sentinels; the fault hits the first shard' -r
complete -c tanist -n "__fish_tanist_using_subcommand durability" -l nodes -d 'Number of nodes, at least 2 [default: 3; in each shard of a cluster: 2]' -r
complete -c tanist -n "__fish_tanist_using_subcommand durability" -l sentinels -d 'Number of sentinels [default: 3]' -r
complete -c tanist -n "__fish_tanist_using_subcommand durability" -l port -d 'First port of the temporary group; the others follow [default: any free ports]' -r
complete -c tanist -n "__fish_tanist_using_subcommand durability" -l quorum-commit -d 'Acknowledge a write when a majority of the nodes has it; =no replicates asynchronously, as Redis does [default: yes, or the nodes\' \'quorum-commit auto\' if they do not sync each write or are too few]' -r
complete -c tanist -n "__fish_tanist_using_subcommand durability" -l directive -d 'Directive for every node, \'NAME VALUE\'; can be repeated' -r
complete -c tanist -n "__fish_tanist_using_subcommand durability" -l sentinel-directive -d 'Directive for every sentinel; %name% is the group\'s name; can be repeated' -r
complete -c tanist -n "__fish_tanist_using_subcommand durability" -l server-bin -d 'Server program to test, such as /usr/bin/redis-server [default: Tanist]' -r -F
complete -c tanist -n "__fish_tanist_using_subcommand durability" -l sentinel-bin -d 'Sentinel program to test, such as /usr/bin/redis-sentinel [default: Tanist]' -r -F
complete -c tanist -n "__fish_tanist_using_subcommand durability" -l coordinated -d 'Send SENTINEL FAILOVER with COORDINATED, for Valkey; Tanist\'s failover is always coordinated'
complete -c tanist -n "__fish_tanist_using_subcommand durability" -l json -d 'Print the result as JSON'
complete -c tanist -n "__fish_tanist_using_subcommand durability" -l proxies -d 'For cut-off: connect the hosts through local proxies, also as root'
complete -c tanist -n "__fish_tanist_using_subcommand durability" -l keep -d 'Keep the directory of the temporary group'
complete -c tanist -n "__fish_tanist_using_subcommand durability" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c tanist -n "__fish_tanist_using_subcommand design" -l choose -d 'Make a choice yourself: shards, replicas, replication, persistence or silent-after' -r
complete -c tanist -n "__fish_tanist_using_subcommand design" -l out -d 'Write the topology file, the configuration files and the values for the chart into this new directory' -r -F
complete -c tanist -n "__fish_tanist_using_subcommand design" -l verify -d 'Check a topology file, or the configuration files of all nodes and sentinels, instead of designing. Write HOST=FILE or ZONE/HOST=FILE to say where a member runs' -r
complete -c tanist -n "__fish_tanist_using_subcommand design" -l server -d 'The server that runs those configuration files [default: tanist if only it accepts them, or else redis]' -r -f -a "tanist\t''
redis\t''
valkey\t''"
complete -c tanist -n "__fish_tanist_using_subcommand design" -l shards -d 'Number of shards, if they are those of a cluster. The first files are the primaries, and the others follow them in turn' -r
complete -c tanist -n "__fish_tanist_using_subcommand design" -l name -d 'Name of the group, if the sentinels\' files have several' -r
complete -c tanist -n "__fish_tanist_using_subcommand design" -l serve -d 'Show the designer in a browser, at this address [default: 127.0.0.1:8080]' -r
complete -c tanist -n "__fish_tanist_using_subcommand design" -l data -d 'Size of all keys and values [default: 1gb]' -r
complete -c tanist -n "__fish_tanist_using_subcommand design" -l value-size -d 'Average size of a value [default: 256]' -r
complete -c tanist -n "__fish_tanist_using_subcommand design" -l ops -d 'Operations per second at the peak [default: 10k]' -r
complete -c tanist -n "__fish_tanist_using_subcommand design" -l writes -d 'Share of the operations that write [default: 20%]' -r
complete -c tanist -n "__fish_tanist_using_subcommand design" -l pipeline -d 'Commands that a client sends at a time [default: 1]' -r
complete -c tanist -n "__fish_tanist_using_subcommand design" -l use -d 'A store keeps every key, and a cache may evict them: store or cache [default: store]' -r
complete -c tanist -n "__fish_tanist_using_subcommand design" -l max-loss -d 'Acknowledged writes that a fault may lose: 0, a time, or all, as a cache may by default [default: 0]' -r
complete -c tanist -n "__fish_tanist_using_subcommand design" -l max-downtime -d 'How long writes may stop in a fault other than a power failure [default: 5s]' -r
complete -c tanist -n "__fish_tanist_using_subcommand design" -l survive -d 'The faults to survive: process, host or zone, and power [default: host,power]' -r
complete -c tanist -n "__fish_tanist_using_subcommand design" -l hosts -d 'Number of available hosts, or their names [default: any]' -r
complete -c tanist -n "__fish_tanist_using_subcommand design" -l zones -d 'Number of available zones, or their names [default: 3]' -r
complete -c tanist -n "__fish_tanist_using_subcommand design" -l host-memory -d 'Memory of a host [default: 16gb]' -r
complete -c tanist -n "__fish_tanist_using_subcommand design" -l host-cores -d 'Processor cores of a host [default: 8]' -r
complete -c tanist -n "__fish_tanist_using_subcommand design" -l reads -d 'Where clients read: primary or replicas [default: primary]' -r
complete -c tanist -n "__fish_tanist_using_subcommand design" -l measure -d 'Measure the capacity of a node on this machine, instead of estimating it from the benchmarks'
complete -c tanist -n "__fish_tanist_using_subcommand design" -l prove -d 'Start the deployment on this machine with at most three shards, cause each fault, and measure what it does'
complete -c tanist -n "__fish_tanist_using_subcommand design" -l json -d 'Print the result as JSON'
complete -c tanist -n "__fish_tanist_using_subcommand design" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c tanist -n "__fish_tanist_using_subcommand doctor" -l quorum-commit -d 'With --fix: also set \'quorum-commit yes\', so that a failover loses no acknowledged write' -r
complete -c tanist -n "__fish_tanist_using_subcommand doctor" -l fail-on -d 'The lowest severity that makes the exit status 1' -r -f -a "note\t'Any finding, also a choice that may be intended'
warning\t'A likely mistake, or worse'
critical\t'A missed requirement, or a loss of data or service in the next fault'"
complete -c tanist -n "__fish_tanist_using_subcommand doctor" -s u -l node -l url -d 'Any node or sentinel, as HOST:PORT or as a URL such as rediss://USER:PASSWORD@HOST:PORT' -r
complete -c tanist -n "__fish_tanist_using_subcommand doctor" -l sentinel -d 'Sentinels of a group, as HOST:PORT or as URLs, with commas between them' -r
complete -c tanist -n "__fish_tanist_using_subcommand doctor" -l cluster -d 'Nodes of a cluster, as HOST:PORT or as URLs, with commas between them' -r
complete -c tanist -n "__fish_tanist_using_subcommand doctor" -l dir -d 'Directory of a group or cluster that `tanist up` has started' -r -F
complete -c tanist -n "__fish_tanist_using_subcommand doctor" -l name -d 'Name of the group, if its sentinels have several' -r
complete -c tanist -n "__fish_tanist_using_subcommand doctor" -l user -d 'Log in to the nodes as this user, which needs all permissions [default: TANIST_USER, or default]' -r
complete -c tanist -n "__fish_tanist_using_subcommand doctor" -l sentinel-user -d 'Log in to the sentinels as this user, which needs all permissions [default: TANIST_SENTINEL_USER, or default]' -r
complete -c tanist -n "__fish_tanist_using_subcommand doctor" -l cacert -d 'Certificates of the authorities that issued those of the servers [default: the authorities of this system]' -r
complete -c tanist -n "__fish_tanist_using_subcommand doctor" -l cert -d 'Certificate to show to the servers (tls-auth-clients)' -r
complete -c tanist -n "__fish_tanist_using_subcommand doctor" -l key -d 'Key of that certificate; TANIST_TLS_KEY_FILE_PASS has its password if it is encrypted' -r
complete -c tanist -n "__fish_tanist_using_subcommand doctor" -l data -d 'Size of all keys and values [default: 1gb]' -r
complete -c tanist -n "__fish_tanist_using_subcommand doctor" -l value-size -d 'Average size of a value [default: 256]' -r
complete -c tanist -n "__fish_tanist_using_subcommand doctor" -l ops -d 'Operations per second at the peak [default: 10k]' -r
complete -c tanist -n "__fish_tanist_using_subcommand doctor" -l writes -d 'Share of the operations that write [default: 20%]' -r
complete -c tanist -n "__fish_tanist_using_subcommand doctor" -l pipeline -d 'Commands that a client sends at a time [default: 1]' -r
complete -c tanist -n "__fish_tanist_using_subcommand doctor" -l use -d 'A store keeps every key, and a cache may evict them: store or cache [default: store]' -r
complete -c tanist -n "__fish_tanist_using_subcommand doctor" -l max-loss -d 'Acknowledged writes that a fault may lose: 0, a time, or all, as a cache may by default [default: 0]' -r
complete -c tanist -n "__fish_tanist_using_subcommand doctor" -l max-downtime -d 'How long writes may stop in a fault other than a power failure [default: 5s]' -r
complete -c tanist -n "__fish_tanist_using_subcommand doctor" -l survive -d 'The faults to survive: process, host or zone, and power [default: host,power]' -r
complete -c tanist -n "__fish_tanist_using_subcommand doctor" -l hosts -d 'Number of available hosts, or their names [default: any]' -r
complete -c tanist -n "__fish_tanist_using_subcommand doctor" -l zones -d 'Number of available zones, or their names [default: 3]' -r
complete -c tanist -n "__fish_tanist_using_subcommand doctor" -l host-memory -d 'Memory of a host [default: 16gb]' -r
complete -c tanist -n "__fish_tanist_using_subcommand doctor" -l host-cores -d 'Processor cores of a host [default: 8]' -r
complete -c tanist -n "__fish_tanist_using_subcommand doctor" -l reads -d 'Where clients read: primary or replicas [default: primary]' -r
complete -c tanist -n "__fish_tanist_using_subcommand doctor" -l json -d 'Print the report as JSON'
complete -c tanist -n "__fish_tanist_using_subcommand doctor" -l fix -d 'Apply the safe fixes, and save them in the files of the members'
complete -c tanist -n "__fish_tanist_using_subcommand doctor" -s y -l yes -d 'With --fix: do not ask'
complete -c tanist -n "__fish_tanist_using_subcommand doctor" -l tls -d 'Connect with TLS, as rediss:// and the following options also do'
complete -c tanist -n "__fish_tanist_using_subcommand doctor" -l any-host -d 'Accept certificates of the authorities for any host'
complete -c tanist -n "__fish_tanist_using_subcommand doctor" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c tanist -n "__fish_tanist_using_subcommand check" -l fix -d 'Remove the incomplete or damaged end of an append-only file, or accept an edit that is found in it. Asks first; without a terminal, only removes an incomplete end'
complete -c tanist -n "__fish_tanist_using_subcommand check" -s y -l yes -d 'With --fix: do not ask'
complete -c tanist -n "__fish_tanist_using_subcommand check" -l accept-edit -d 'Accept the commands of an append-only file as they are, after you have edited it by hand'
complete -c tanist -n "__fish_tanist_using_subcommand check" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c tanist -n "__fish_tanist_using_subcommand backup; and not __fish_seen_subcommand_from list search verify" -l to -d 'The archive: a directory, or s3://BUCKET/PREFIX' -r
complete -c tanist -n "__fish_tanist_using_subcommand backup; and not __fish_seen_subcommand_from list search verify" -l keep -d 'Remove what is only needed for points that are this much older than the newest one, such as 14d [default: keep all]' -r
complete -c tanist -n "__fish_tanist_using_subcommand backup; and not __fish_seen_subcommand_from list search verify" -l snapshot-every -d 'The time between two snapshots; a restore replays the log since the last one [default: 6h]' -r
complete -c tanist -n "__fish_tanist_using_subcommand backup; and not __fish_seen_subcommand_from list search verify" -l log-every -d 'The time between two uploads of the log; a longer one saves requests, and loses more with the whole group [default: 1s]' -r
complete -c tanist -n "__fish_tanist_using_subcommand backup; and not __fish_seen_subcommand_from list search verify" -l listen -d 'Serve /metrics over HTTP at this address, such as 0.0.0.0:9124' -r
complete -c tanist -n "__fish_tanist_using_subcommand backup; and not __fish_seen_subcommand_from list search verify" -l scratch -d 'Directory for temporary files, which can be as large as the data [default: TMPDIR, or /var/tmp]' -r -F
complete -c tanist -n "__fish_tanist_using_subcommand backup; and not __fish_seen_subcommand_from list search verify" -s u -l node -l url -d 'Any node or sentinel, as HOST:PORT or as a URL such as rediss://USER:PASSWORD@HOST:PORT' -r
complete -c tanist -n "__fish_tanist_using_subcommand backup; and not __fish_seen_subcommand_from list search verify" -l sentinel -d 'Sentinels of a group, as HOST:PORT or as URLs, with commas between them' -r
complete -c tanist -n "__fish_tanist_using_subcommand backup; and not __fish_seen_subcommand_from list search verify" -l cluster -d 'Nodes of a cluster, as HOST:PORT or as URLs, with commas between them' -r
complete -c tanist -n "__fish_tanist_using_subcommand backup; and not __fish_seen_subcommand_from list search verify" -l dir -d 'Directory of a group or cluster that `tanist up` has started' -r -F
complete -c tanist -n "__fish_tanist_using_subcommand backup; and not __fish_seen_subcommand_from list search verify" -l name -d 'Name of the group, if its sentinels have several' -r
complete -c tanist -n "__fish_tanist_using_subcommand backup; and not __fish_seen_subcommand_from list search verify" -l user -d 'Log in to the nodes as this user, which needs all permissions [default: TANIST_USER, or default]' -r
complete -c tanist -n "__fish_tanist_using_subcommand backup; and not __fish_seen_subcommand_from list search verify" -l sentinel-user -d 'Log in to the sentinels as this user, which needs all permissions [default: TANIST_SENTINEL_USER, or default]' -r
complete -c tanist -n "__fish_tanist_using_subcommand backup; and not __fish_seen_subcommand_from list search verify" -l cacert -d 'Certificates of the authorities that issued those of the servers [default: the authorities of this system]' -r
complete -c tanist -n "__fish_tanist_using_subcommand backup; and not __fish_seen_subcommand_from list search verify" -l cert -d 'Certificate to show to the servers (tls-auth-clients)' -r
complete -c tanist -n "__fish_tanist_using_subcommand backup; and not __fish_seen_subcommand_from list search verify" -l key -d 'Key of that certificate; TANIST_TLS_KEY_FILE_PASS has its password if it is encrypted' -r
complete -c tanist -n "__fish_tanist_using_subcommand backup; and not __fish_seen_subcommand_from list search verify" -l follow -d 'Keep running, and store the log and further snapshots'
complete -c tanist -n "__fish_tanist_using_subcommand backup; and not __fish_seen_subcommand_from list search verify" -l adopt -d 'Continue the archive of a deployment that this one has replaced'
complete -c tanist -n "__fish_tanist_using_subcommand backup; and not __fish_seen_subcommand_from list search verify" -l tls -d 'Connect with TLS, as rediss:// and the following options also do'
complete -c tanist -n "__fish_tanist_using_subcommand backup; and not __fish_seen_subcommand_from list search verify" -l any-host -d 'Accept certificates of the authorities for any host'
complete -c tanist -n "__fish_tanist_using_subcommand backup; and not __fish_seen_subcommand_from list search verify" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c tanist -n "__fish_tanist_using_subcommand backup; and not __fish_seen_subcommand_from list search verify" -f -a "list" -d 'Show the times that an archive has, and its gaps'
complete -c tanist -n "__fish_tanist_using_subcommand backup; and not __fish_seen_subcommand_from list search verify" -f -a "search" -d 'Find writes in the archived log, to restore the data before one'
complete -c tanist -n "__fish_tanist_using_subcommand backup; and not __fish_seen_subcommand_from list search verify" -f -a "verify" -d 'Load a point of an archive on a private node, and replay its log'
complete -c tanist -n "__fish_tanist_using_subcommand backup; and __fish_seen_subcommand_from list" -l json -d 'Print JSON'
complete -c tanist -n "__fish_tanist_using_subcommand backup; and __fish_seen_subcommand_from list" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c tanist -n "__fish_tanist_using_subcommand backup; and __fish_seen_subcommand_from search" -l command -d 'Only commands with this name; can be repeated. The log has effects, so a script appears as its commands' -r
complete -c tanist -n "__fish_tanist_using_subcommand backup; and __fish_seen_subcommand_from search" -l key -d 'Only commands with a key that matches this pattern of SCAN, and flushes; can be repeated' -r
complete -c tanist -n "__fish_tanist_using_subcommand backup; and __fish_seen_subcommand_from search" -l since -d 'The first second to search [default: a day before the last one]' -r
complete -c tanist -n "__fish_tanist_using_subcommand backup; and __fish_seen_subcommand_from search" -l until -d 'The last second to search [default: the end of the archive]' -r
complete -c tanist -n "__fish_tanist_using_subcommand backup; and __fish_seen_subcommand_from search" -l limit -d 'Show this many commands, the newest last' -r
complete -c tanist -n "__fish_tanist_using_subcommand backup; and __fish_seen_subcommand_from search" -l json -d 'Print JSON'
complete -c tanist -n "__fish_tanist_using_subcommand backup; and __fish_seen_subcommand_from search" -s h -l help -d 'Print help'
complete -c tanist -n "__fish_tanist_using_subcommand backup; and __fish_seen_subcommand_from verify" -l at -d 'The data as it was when this second began, such as \'2027-01-05 14:31:07\'; local time unless it ends in Z or an offset [default: the newest point]' -r
complete -c tanist -n "__fish_tanist_using_subcommand backup; and __fish_seen_subcommand_from verify" -l before -d 'The data just before the last command with this name, or before a place that `tanist backup search` has printed' -r
complete -c tanist -n "__fish_tanist_using_subcommand backup; and __fish_seen_subcommand_from verify" -l choice -d 'Which place a time means if a clock has jumped; the command lists them when it needs this' -r
complete -c tanist -n "__fish_tanist_using_subcommand backup; and __fish_seen_subcommand_from verify" -l rename-command -d 'A rename-command line of the source, for a log of version 0.2.0, which does not record them; can be repeated' -r
complete -c tanist -n "__fish_tanist_using_subcommand backup; and __fish_seen_subcommand_from verify" -l scratch -d 'Directory for temporary files, which can be as large as the data [default: TMPDIR, or /var/tmp]' -r -F
complete -c tanist -n "__fish_tanist_using_subcommand backup; and __fish_seen_subcommand_from verify" -l all -d 'Check all points: load each snapshot with its log up to the next one'
complete -c tanist -n "__fish_tanist_using_subcommand backup; and __fish_seen_subcommand_from verify" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c tanist -n "__fish_tanist_using_subcommand restore" -l config -d 'The configuration file of a stopped node' -r -F
complete -c tanist -n "__fish_tanist_using_subcommand restore" -l at -d 'The data as it was when this second began, such as \'2027-01-05 14:31:07\'; local time unless it ends in Z or an offset [default: the newest point]' -r
complete -c tanist -n "__fish_tanist_using_subcommand restore" -l before -d 'The data just before the last command with this name, or before a place that `tanist backup search` has printed' -r
complete -c tanist -n "__fish_tanist_using_subcommand restore" -l choice -d 'Which place a time means if a clock has jumped; the command lists them when it needs this' -r
complete -c tanist -n "__fish_tanist_using_subcommand restore" -l rename-command -d 'A rename-command line of the source, for a log of version 0.2.0, which does not record them; can be repeated' -r
complete -c tanist -n "__fish_tanist_using_subcommand restore" -l keys -d 'Bring back only the keys that match this pattern of SCAN, and delete none; can be repeated' -r
complete -c tanist -n "__fish_tanist_using_subcommand restore" -l db -d 'Apply --keys only to this database [default: all]' -r
complete -c tanist -n "__fish_tanist_using_subcommand restore" -l set-aside -d 'The archive that gets the present data first [default: a new directory before-restore-TIME]' -r
complete -c tanist -n "__fish_tanist_using_subcommand restore" -l scratch -d 'Directory for temporary files, which can be as large as the data [default: TMPDIR, or /var/tmp]' -r -F
complete -c tanist -n "__fish_tanist_using_subcommand restore" -l into -d 'Start a new local group with the data in this directory, and change nothing else' -r -F
complete -c tanist -n "__fish_tanist_using_subcommand restore" -s u -l node -l url -d 'Any node or sentinel, as HOST:PORT or as a URL such as rediss://USER:PASSWORD@HOST:PORT' -r
complete -c tanist -n "__fish_tanist_using_subcommand restore" -l sentinel -d 'Sentinels of a group, as HOST:PORT or as URLs, with commas between them' -r
complete -c tanist -n "__fish_tanist_using_subcommand restore" -l cluster -d 'Nodes of a cluster, as HOST:PORT or as URLs, with commas between them' -r
complete -c tanist -n "__fish_tanist_using_subcommand restore" -l dir -d 'Directory of a group or cluster that `tanist up` has started' -r -F
complete -c tanist -n "__fish_tanist_using_subcommand restore" -l name -d 'Name of the group, if its sentinels have several' -r
complete -c tanist -n "__fish_tanist_using_subcommand restore" -l user -d 'Log in to the nodes as this user, which needs all permissions [default: TANIST_USER, or default]' -r
complete -c tanist -n "__fish_tanist_using_subcommand restore" -l sentinel-user -d 'Log in to the sentinels as this user, which needs all permissions [default: TANIST_SENTINEL_USER, or default]' -r
complete -c tanist -n "__fish_tanist_using_subcommand restore" -l cacert -d 'Certificates of the authorities that issued those of the servers [default: the authorities of this system]' -r
complete -c tanist -n "__fish_tanist_using_subcommand restore" -l cert -d 'Certificate to show to the servers (tls-auth-clients)' -r
complete -c tanist -n "__fish_tanist_using_subcommand restore" -l key -d 'Key of that certificate; TANIST_TLS_KEY_FILE_PASS has its password if it is encrypted' -r
complete -c tanist -n "__fish_tanist_using_subcommand restore" -l ignore-slots -d 'In a cluster, also restore a backup that lacks slots of the shard. That deletes their keys'
complete -c tanist -n "__fish_tanist_using_subcommand restore" -l new-group -d 'Take the node out of its group and begin a new one, as for the test of a backup or with a clone of a host'
complete -c tanist -n "__fish_tanist_using_subcommand restore" -l replace-group -d 'Replace the data of the node\'s group without a question'
complete -c tanist -n "__fish_tanist_using_subcommand restore" -l partial -d 'With --keys, accept a point at which the archive lacks some shards of a cluster'
complete -c tanist -n "__fish_tanist_using_subcommand restore" -l yes -d 'Do not ask before the data is replaced'
complete -c tanist -n "__fish_tanist_using_subcommand restore" -l dry-run -d 'Check the archive and show the plan, and change nothing'
complete -c tanist -n "__fish_tanist_using_subcommand restore" -l tls -d 'Connect with TLS, as rediss:// and the following options also do'
complete -c tanist -n "__fish_tanist_using_subcommand restore" -l any-host -d 'Accept certificates of the authorities for any host'
complete -c tanist -n "__fish_tanist_using_subcommand restore" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c tanist -n "__fish_tanist_using_subcommand set-aside; and not __fish_seen_subcommand_from list show delete" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c tanist -n "__fish_tanist_using_subcommand set-aside; and not __fish_seen_subcommand_from list show delete" -f -a "list" -d 'List the files, each with the reason for it'
complete -c tanist -n "__fish_tanist_using_subcommand set-aside; and not __fish_seen_subcommand_from list show delete" -f -a "show" -d 'Print files as commands for redis-cli'
complete -c tanist -n "__fish_tanist_using_subcommand set-aside; and not __fish_seen_subcommand_from list show delete" -f -a "delete" -d 'Delete files and their notes'
complete -c tanist -n "__fish_tanist_using_subcommand set-aside; and __fish_seen_subcommand_from list" -s h -l help -d 'Print help'
complete -c tanist -n "__fish_tanist_using_subcommand set-aside; and __fish_seen_subcommand_from show" -l resp -d 'Print the commands in the encoding of the protocol, for \'redis-cli --pipe\''
complete -c tanist -n "__fish_tanist_using_subcommand set-aside; and __fish_seen_subcommand_from show" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c tanist -n "__fish_tanist_using_subcommand set-aside; and __fish_seen_subcommand_from delete" -s h -l help -d 'Print help'
complete -c tanist -n "__fish_tanist_using_subcommand health" -l port -d 'Port of the node or sentinel [default: that of the node in TANIST_TOPOLOGY, or 6379]' -r
complete -c tanist -n "__fish_tanist_using_subcommand health" -s u -l node -l url -d 'Any node or sentinel, as HOST:PORT or as a URL such as rediss://USER:PASSWORD@HOST:PORT' -r
complete -c tanist -n "__fish_tanist_using_subcommand health" -l sentinel -d 'Sentinels of a group, as HOST:PORT or as URLs, with commas between them' -r
complete -c tanist -n "__fish_tanist_using_subcommand health" -l cluster -d 'Nodes of a cluster, as HOST:PORT or as URLs, with commas between them' -r
complete -c tanist -n "__fish_tanist_using_subcommand health" -l dir -d 'Directory of a group or cluster that `tanist up` has started' -r -F
complete -c tanist -n "__fish_tanist_using_subcommand health" -l user -d 'Log in as this user for --ready' -r
complete -c tanist -n "__fish_tanist_using_subcommand health" -l cacert -d 'Certificates of the authorities that issued those of the servers [default: the authorities of this system]' -r
complete -c tanist -n "__fish_tanist_using_subcommand health" -l cert -d 'Certificate to show to the servers (tls-auth-clients)' -r
complete -c tanist -n "__fish_tanist_using_subcommand health" -l key -d 'Key of that certificate; TANIST_TLS_KEY_FILE_PASS has its password if it is encrypted' -r
complete -c tanist -n "__fish_tanist_using_subcommand health" -l ready -d 'Also require that a node can serve clients: as a primary, or as a replica in sync that counts for quorum commit'
complete -c tanist -n "__fish_tanist_using_subcommand health" -l tls -d 'Connect with TLS, as rediss:// and the following options also do'
complete -c tanist -n "__fish_tanist_using_subcommand health" -l any-host -d 'Accept certificates of the authorities for any host'
complete -c tanist -n "__fish_tanist_using_subcommand health" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c tanist -n "__fish_tanist_using_subcommand step-down" -l port -d 'Port of the node [default: that in TANIST_TOPOLOGY, or 6379]' -r
complete -c tanist -n "__fish_tanist_using_subcommand step-down" -l name -d 'Name of the group [default: TANIST_GROUP, or the group of the node]' -r
complete -c tanist -n "__fish_tanist_using_subcommand step-down" -l timeout -d 'How long to wait for the new primary; a bare number means seconds' -r
complete -c tanist -n "__fish_tanist_using_subcommand step-down" -s u -l node -l url -d 'Any node or sentinel, as HOST:PORT or as a URL such as rediss://USER:PASSWORD@HOST:PORT' -r
complete -c tanist -n "__fish_tanist_using_subcommand step-down" -l sentinel -d 'Sentinels of a group, as HOST:PORT or as URLs, with commas between them' -r
complete -c tanist -n "__fish_tanist_using_subcommand step-down" -l cluster -d 'Nodes of a cluster, as HOST:PORT or as URLs, with commas between them' -r
complete -c tanist -n "__fish_tanist_using_subcommand step-down" -l dir -d 'Directory of a group or cluster that `tanist up` has started' -r -F
complete -c tanist -n "__fish_tanist_using_subcommand step-down" -l user -d 'Log in to the nodes as this user, which needs all permissions [default: TANIST_USER, or default]' -r
complete -c tanist -n "__fish_tanist_using_subcommand step-down" -l sentinel-user -d 'Log in to the sentinels as this user, which needs all permissions [default: TANIST_SENTINEL_USER, or default]' -r
complete -c tanist -n "__fish_tanist_using_subcommand step-down" -l cacert -d 'Certificates of the authorities that issued those of the servers [default: the authorities of this system]' -r
complete -c tanist -n "__fish_tanist_using_subcommand step-down" -l cert -d 'Certificate to show to the servers (tls-auth-clients)' -r
complete -c tanist -n "__fish_tanist_using_subcommand step-down" -l key -d 'Key of that certificate; TANIST_TLS_KEY_FILE_PASS has its password if it is encrypted' -r
complete -c tanist -n "__fish_tanist_using_subcommand step-down" -l allow-lost-writes -d 'Switch over even if that can lose writes: with only sentinels of Redis, or if the sentinel cannot reach the primary'
complete -c tanist -n "__fish_tanist_using_subcommand step-down" -l tls -d 'Connect with TLS, as rediss:// and the following options also do'
complete -c tanist -n "__fish_tanist_using_subcommand step-down" -l any-host -d 'Accept certificates of the authorities for any host'
complete -c tanist -n "__fish_tanist_using_subcommand step-down" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c tanist -n "__fish_tanist_using_subcommand proxy" -l port -d 'Port to listen on' -r
complete -c tanist -n "__fish_tanist_using_subcommand proxy" -l bind -d 'Address to listen on [default: 0.0.0.0, or 127.0.0.1 for --encrypt without --client-cacert]' -r
complete -c tanist -n "__fish_tanist_using_subcommand proxy" -l unixsocket -d 'Also listen on this Unix socket' -r
complete -c tanist -n "__fish_tanist_using_subcommand proxy" -l unixsocketperm -d 'Permissions of that socket, such as 660 [default: by the umask]' -r
complete -c tanist -n "__fish_tanist_using_subcommand proxy" -l sentinel-port -d 'Port on which clients that are configured for sentinels get the address of this proxy' -r
complete -c tanist -n "__fish_tanist_using_subcommand proxy" -l announce -d 'The address that they get, or that cluster libraries get, as HOST or HOST:PORT [default: the host that they have reached]' -r
complete -c tanist -n "__fish_tanist_using_subcommand proxy" -l metrics-port -d 'Port for /metrics and /health over HTTP' -r
complete -c tanist -n "__fish_tanist_using_subcommand proxy" -l threads -d 'Number of threads that serve clients; each has its own link to the primary' -r
complete -c tanist -n "__fish_tanist_using_subcommand proxy" -l server-cert -d 'Require TLS of clients, with this certificate. Without it, their TLS is passed through, and a failover closes it' -r
complete -c tanist -n "__fish_tanist_using_subcommand proxy" -l server-key -d 'Key of that certificate' -r
complete -c tanist -n "__fish_tanist_using_subcommand proxy" -l client-cacert -d 'Require certificates of clients, issued by these authorities' -r
complete -c tanist -n "__fish_tanist_using_subcommand proxy" -s u -l node -l url -d 'Any node or sentinel, as HOST:PORT or as a URL such as rediss://USER:PASSWORD@HOST:PORT' -r
complete -c tanist -n "__fish_tanist_using_subcommand proxy" -l sentinel -d 'Sentinels of a group, as HOST:PORT or as URLs, with commas between them' -r
complete -c tanist -n "__fish_tanist_using_subcommand proxy" -l cluster -d 'Nodes of a cluster, as HOST:PORT or as URLs, with commas between them' -r
complete -c tanist -n "__fish_tanist_using_subcommand proxy" -l dir -d 'Directory of a group or cluster that `tanist up` has started' -r -F
complete -c tanist -n "__fish_tanist_using_subcommand proxy" -l name -d 'Name of the group, if its sentinels have several' -r
complete -c tanist -n "__fish_tanist_using_subcommand proxy" -l user -d 'Log in to the nodes as this user, which needs all permissions [default: TANIST_USER, or default]' -r
complete -c tanist -n "__fish_tanist_using_subcommand proxy" -l sentinel-user -d 'Log in to the sentinels as this user, which needs all permissions [default: TANIST_SENTINEL_USER, or default]' -r
complete -c tanist -n "__fish_tanist_using_subcommand proxy" -l cacert -d 'Certificates of the authorities that issued those of the servers [default: the authorities of this system]' -r
complete -c tanist -n "__fish_tanist_using_subcommand proxy" -l cert -d 'Certificate to show to the servers (tls-auth-clients)' -r
complete -c tanist -n "__fish_tanist_using_subcommand proxy" -l key -d 'Key of that certificate; TANIST_TLS_KEY_FILE_PASS has its password if it is encrypted' -r
complete -c tanist -n "__fish_tanist_using_subcommand proxy" -l no-sessions -d 'Only copy bytes: nodes log no replies, and a failover closes the connections'
complete -c tanist -n "__fish_tanist_using_subcommand proxy" -l encrypt -d 'Connect to the primary with TLS. Clients then need no certificate, unless you add --client-cacert'
complete -c tanist -n "__fish_tanist_using_subcommand proxy" -l tls -d 'Connect with TLS, as rediss:// and the following options also do'
complete -c tanist -n "__fish_tanist_using_subcommand proxy" -l any-host -d 'Accept certificates of the authorities for any host'
complete -c tanist -n "__fish_tanist_using_subcommand proxy" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c tanist -n "__fish_tanist_using_subcommand server" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c tanist -n "__fish_tanist_using_subcommand sentinel" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c tanist -n "__fish_tanist_using_subcommand container" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c tanist -n "__fish_tanist_using_subcommand drill" -f -a "crash hang reboot planned cut-off outage full-disk"
