#compdef tanist

autoload -U is-at-least

_tanist() {
    typeset -A opt_args
    typeset -a _arguments_options
    local ret=1

    if is-at-least 5.2; then
        _arguments_options=(-s -S -C)
    else
        _arguments_options=(-s -C)
    fi

    local context curcontext="$curcontext" state line
    _arguments "${_arguments_options[@]}" : \
'-h[Print help]' \
'--help[Print help]' \
'-V[Print version]' \
'--version[Print version]' \
":: :_tanist_commands" \
"*::: :->tanist" \
&& ret=0
    case $state in
    (tanist)
        words=($line[1] "${words[@]}")
        (( CURRENT += 1 ))
        curcontext="${curcontext%:*:*}:tanist-command-$line[1]:"
        case $line[1] in
            (up)
_arguments "${_arguments_options[@]}" : \
'(--shards --nodes --sentinels --port --sentinel-port --name)--topology=[File that describes the group\: its members and their directives. Each of its hosts gets a loopback address]:FILE:_files' \
'(--sentinels --sentinel-port --sentinel-directive --sentinel-bin)--shards=[Start a cluster with this many shards instead of a group with sentinels]:N:_default' \
'--nodes=[Number of nodes\: one primary, the others replicas \[default in a new group\: 3; in each shard of a cluster\: 2\]]:NODES:_default' \
'--sentinels=[Number of sentinels \[default in a new group\: 3\]]:SENTINELS:_default' \
'--dir=[Directory for data, configuration and logs; created if missing]:DIR:_files' \
'--port=[Port of the first node; the others follow \[default in a new group\: 6379\]]:PORT:_default' \
'--sentinel-port=[Port of the first sentinel; the others follow \[default in a new group\: 26379\]]:SENTINEL_PORT:_default' \
'--proxy-port=[Port of the proxy \[default\: its last one, or 6378 with the default --port, or any free one\]]:PROXY_PORT:_default' \
'--name=[Name that clients send to the sentinels \[default in a new group\: tanist\]]:NAME:_default' \
'--down-after=[How long a node must be unreachable before the sentinels consider it down; a bare number means milliseconds \[default in a new group\: 1s\]]:TIME:_default' \
'--quorum-commit=[Acknowledge a write when a majority of the nodes has it; =no replicates asynchronously, as Redis does \[default\: yes, or the nodes'\'' '\''quorum-commit auto'\'' if they do not sync each write or are too few\]]::yes|no:_default' \
'*--directive=[Directive for every node, '\''NAME VALUE'\''; can be repeated]:LINE:_default' \
'*--sentinel-directive=[Directive for every sentinel; %name% is the group'\''s name; can be repeated]:LINE:_default' \
'--server-bin=[Server program to run, such as /usr/bin/redis-server \[default in a new group\: Tanist\]]:PATH:_files' \
'--sentinel-bin=[Sentinel program to run, such as /usr/bin/redis-sentinel \[default in a new group\: Tanist\]]:PATH:_files' \
'--tls[Use TLS for all connections, with new certificates in the directory '\''tls'\'']' \
'--detach[Return when the group is ready; stop it with \`tanist down\`]' \
'-h[Print help]' \
'--help[Print help]' \
&& ret=0
;;
(join)
_arguments "${_arguments_options[@]}" : \
'--name=[Name of the group \[default\: TANIST_GROUP, that of the running group, or mymaster\]]:NAME:_default' \
'--shards=[Create a cluster with this many shards, unless a listed host is in one]:COUNT:_default' \
'--quorum-commit=[Acknowledge a write when a majority of the nodes has it; =no replicates asynchronously, as Redis does \[default\: yes, or the nodes'\'' '\''quorum-commit auto'\'' if they do not sync each write or are too few\]]::yes|no:_default' \
'--sentinel-port=[Port of the sentinels \[default\: that in /etc/tanist/sentinel.conf, or that of the running group\]]:PORT:_default' \
'--user=[Log in to the nodes as this user, which needs all permissions \[default\: TANIST_USER, or default\]]:USER:_default' \
'--sentinel-user=[Log in to the sentinels as this user, which needs all permissions \[default\: TANIST_SENTINEL_USER, or default\]]:USER:_default' \
'--cacert=[Certificates of the authorities that issued those of the servers \[default\: the authorities of this system\]]:FILE:_default' \
'--cert=[Certificate to show to the servers (tls-auth-clients)]:FILE:_default' \
'--key=[Key of that certificate; TANIST_TLS_KEY_FILE_PASS has its password if it is encrypted]:FILE:_default' \
'--existing[Fail instead of beginning a new group; use it on a host that was reinstalled]' \
'--discard-data[Replace the data of this host'\''s node with that of the group]' \
'--own-settings[Do not copy the users and settings of the group'\''s nodes]' \
'--tls[Connect with TLS, as rediss\:// and the following options also do]' \
'--any-host[Accept certificates of the authorities for any host]' \
'-h[Print help (see more with '\''--help'\'')]' \
'--help[Print help (see more with '\''--help'\'')]' \
'*:hosts -- All hosts of the group, with this one, as addresses or names:_default' \
&& ret=0
;;
(leave)
_arguments "${_arguments_options[@]}" : \
'()--port=[Port of the node that leaves \[default\: that in TANIST_TOPOLOGY, or 6379\]]:PORT:_default' \
'--timeout=[How long to wait for each step; a bare number means seconds]:TIME:_default' \
'-u+[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--node=[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--url=[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--sentinel=[Sentinels of a group, as HOST\:PORT or as URLs, with commas between them]:ADDRESSES:_default' \
'--cluster=[Nodes of a cluster, as HOST\:PORT or as URLs, with commas between them]:ADDRESSES:_default' \
'--dir=[Directory of a group or cluster that \`tanist up\` has started]:DIR:_files' \
'--name=[Name of the group, if its sentinels have several]:NAME:_default' \
'--user=[Log in to the nodes as this user, which needs all permissions \[default\: TANIST_USER, or default\]]:USER:_default' \
'--sentinel-user=[Log in to the sentinels as this user, which needs all permissions \[default\: TANIST_SENTINEL_USER, or default\]]:USER:_default' \
'--cacert=[Certificates of the authorities that issued those of the servers \[default\: the authorities of this system\]]:FILE:_default' \
'--cert=[Certificate to show to the servers (tls-auth-clients)]:FILE:_default' \
'--key=[Key of that certificate; TANIST_TLS_KEY_FILE_PASS has its password if it is encrypted]:FILE:_default' \
'--tls[Connect with TLS, as rediss\:// and the following options also do]' \
'--any-host[Accept certificates of the authorities for any host]' \
'-h[Print help (see more with '\''--help'\'')]' \
'--help[Print help (see more with '\''--help'\'')]' \
'*:gone -- Hosts that are gone, or single members that have stopped \[default\: this host\]:_default' \
&& ret=0
;;
(cluster)
_arguments "${_arguments_options[@]}" : \
'-h[Print help (see more with '\''--help'\'')]' \
'--help[Print help (see more with '\''--help'\'')]' \
":: :_tanist__subcmd__cluster_commands" \
"*::: :->cluster" \
&& ret=0

    case $state in
    (cluster)
        words=($line[1] "${words[@]}")
        (( CURRENT += 1 ))
        curcontext="${curcontext%:*:*}:tanist-cluster-command-$line[1]:"
        case $line[1] in
            (create)
_arguments "${_arguments_options[@]}" : \
'--replicas=[Number of replicas in a shard]:COUNT:_default' \
'--quorum-commit=[Acknowledge a write when a majority of the nodes has it; =no replicates asynchronously, as Redis does \[default\: yes, or the nodes'\'' '\''quorum-commit auto'\'' if they do not sync each write or are too few\]]::yes|no:_default' \
'--timeout=[How long to wait for the nodes to agree and for a replica to be in sync; a bare number means seconds]:TIME:_default' \
'--user=[Log in as this user, which needs all permissions \[default\: TANIST_USER, or default\]]:USER:_default' \
'--cacert=[Certificates of the authorities that issued those of the servers \[default\: the authorities of this system\]]:FILE:_default' \
'--cert=[Certificate to show to the servers (tls-auth-clients)]:FILE:_default' \
'--key=[Key of that certificate; TANIST_TLS_KEY_FILE_PASS has its password if it is encrypted]:FILE:_default' \
'(--yes)--dry-run[Only show the plan]' \
'--yes[Carry out the plan without asking]' \
'--tls[Connect with TLS, as rediss\:// and the following options also do]' \
'--any-host[Accept certificates of the authorities for any host]' \
'-h[Print help (see more with '\''--help'\'')]' \
'--help[Print help (see more with '\''--help'\'')]' \
'*:nodes -- Running nodes with '\''cluster-enabled yes'\'' and no keys:_default' \
&& ret=0
;;
(migrate)
_arguments "${_arguments_options[@]}" : \
'--from=[A node of the old cluster, as HOST\:PORT or as a URL]:ADDRESS:_default' \
'--source-user=[Log in to the old cluster as this user, which needs all permissions \[default\: as to the new nodes\]]:USER:_default' \
'--timeout=[How long to wait for the nodes to agree and for a replica to be in sync; a bare number means seconds]:TIME:_default' \
'--user=[Log in as this user, which needs all permissions \[default\: TANIST_USER, or default\]]:USER:_default' \
'--cacert=[Certificates of the authorities that issued those of the servers \[default\: the authorities of this system\]]:FILE:_default' \
'--cert=[Certificate to show to the servers (tls-auth-clients)]:FILE:_default' \
'--key=[Key of that certificate; TANIST_TLS_KEY_FILE_PASS has its password if it is encrypted]:FILE:_default' \
'--discard-data[Delete the keys of the new cluster first, such as those of an earlier attempt]' \
'(--yes)--dry-run[Only show the plan]' \
'--yes[Carry out the plan without asking]' \
'--tls[Connect with TLS, as rediss\:// and the following options also do]' \
'--any-host[Accept certificates of the authorities for any host]' \
'-h[Print help (see more with '\''--help'\'')]' \
'--help[Print help (see more with '\''--help'\'')]' \
'*:nodes -- Running nodes with '\''cluster-enabled yes'\'' and no keys, or one node of an empty cluster with as many shards:_default' \
&& ret=0
;;
(add)
_arguments "${_arguments_options[@]}" : \
'--replicas=[Number of replicas in a shard \[default\: as in most shards\]]:COUNT:_default' \
'-u+[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--node=[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--url=[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--cluster=[Nodes of a cluster, as HOST\:PORT or as URLs, with commas between them]:ADDRESSES:_default' \
'--dir=[Directory of a group or cluster that \`tanist up\` has started]:DIR:_files' \
'--by=[What the shards get equal parts of]:MEASURE:((memory\:"The bytes of the keys and values"
load\:"The processor time of the commands during five seconds; needs cluster-slot-stats-enabled"
keys\:"The number of keys"
slots\:"The number of slots"))' \
'--tolerance=[Move nothing if all shards are within this many percent of an equal part]:PERCENT:_default' \
'--timeout=[How long to wait for the nodes to agree and for a replica to be in sync; a bare number means seconds]:TIME:_default' \
'--user=[Log in as this user, which needs all permissions \[default\: TANIST_USER, or default\]]:USER:_default' \
'--cacert=[Certificates of the authorities that issued those of the servers \[default\: the authorities of this system\]]:FILE:_default' \
'--cert=[Certificate to show to the servers (tls-auth-clients)]:FILE:_default' \
'--key=[Key of that certificate; TANIST_TLS_KEY_FILE_PASS has its password if it is encrypted]:FILE:_default' \
'--sentinel=[Sentinels of a group, as HOST\:PORT or as URLs, with commas between them]:ADDRESSES:_default' \
'(--yes)--dry-run[Only show the plan]' \
'--yes[Carry out the plan without asking]' \
'--tls[Connect with TLS, as rediss\:// and the following options also do]' \
'--any-host[Accept certificates of the authorities for any host]' \
'-h[Print help (see more with '\''--help'\'')]' \
'--help[Print help (see more with '\''--help'\'')]' \
'*:nodes -- Running nodes with '\''cluster-enabled yes'\'' and no keys:_default' \
&& ret=0
;;
(remove)
_arguments "${_arguments_options[@]}" : \
'-u+[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--node=[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--url=[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--cluster=[Nodes of a cluster, as HOST\:PORT or as URLs, with commas between them]:ADDRESSES:_default' \
'--dir=[Directory of a group or cluster that \`tanist up\` has started]:DIR:_files' \
'--by=[What the shards get equal parts of]:MEASURE:((memory\:"The bytes of the keys and values"
load\:"The processor time of the commands during five seconds; needs cluster-slot-stats-enabled"
keys\:"The number of keys"
slots\:"The number of slots"))' \
'--tolerance=[Move nothing if all shards are within this many percent of an equal part]:PERCENT:_default' \
'--timeout=[How long to wait for the nodes to agree and for a replica to be in sync; a bare number means seconds]:TIME:_default' \
'--user=[Log in as this user, which needs all permissions \[default\: TANIST_USER, or default\]]:USER:_default' \
'--cacert=[Certificates of the authorities that issued those of the servers \[default\: the authorities of this system\]]:FILE:_default' \
'--cert=[Certificate to show to the servers (tls-auth-clients)]:FILE:_default' \
'--key=[Key of that certificate; TANIST_TLS_KEY_FILE_PASS has its password if it is encrypted]:FILE:_default' \
'--sentinel=[Sentinels of a group, as HOST\:PORT or as URLs, with commas between them]:ADDRESSES:_default' \
'(--yes)--dry-run[Only show the plan]' \
'--yes[Carry out the plan without asking]' \
'--tls[Connect with TLS, as rediss\:// and the following options also do]' \
'--any-host[Accept certificates of the authorities for any host]' \
'-h[Print help (see more with '\''--help'\'')]' \
'--help[Print help (see more with '\''--help'\'')]' \
'*:nodes -- Addresses or ids of the nodes:_default' \
&& ret=0
;;
(rebalance)
_arguments "${_arguments_options[@]}" : \
'-u+[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--node=[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--url=[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--cluster=[Nodes of a cluster, as HOST\:PORT or as URLs, with commas between them]:ADDRESSES:_default' \
'--dir=[Directory of a group or cluster that \`tanist up\` has started]:DIR:_files' \
'--by=[What the shards get equal parts of]:MEASURE:((memory\:"The bytes of the keys and values"
load\:"The processor time of the commands during five seconds; needs cluster-slot-stats-enabled"
keys\:"The number of keys"
slots\:"The number of slots"))' \
'--tolerance=[Move nothing if all shards are within this many percent of an equal part]:PERCENT:_default' \
'--timeout=[How long to wait for the nodes to agree and for a replica to be in sync; a bare number means seconds]:TIME:_default' \
'--user=[Log in as this user, which needs all permissions \[default\: TANIST_USER, or default\]]:USER:_default' \
'--cacert=[Certificates of the authorities that issued those of the servers \[default\: the authorities of this system\]]:FILE:_default' \
'--cert=[Certificate to show to the servers (tls-auth-clients)]:FILE:_default' \
'--key=[Key of that certificate; TANIST_TLS_KEY_FILE_PASS has its password if it is encrypted]:FILE:_default' \
'--sentinel=[Sentinels of a group, as HOST\:PORT or as URLs, with commas between them]:ADDRESSES:_default' \
'(--yes)--dry-run[Only show the plan]' \
'--yes[Carry out the plan without asking]' \
'--tls[Connect with TLS, as rediss\:// and the following options also do]' \
'--any-host[Accept certificates of the authorities for any host]' \
'-h[Print help (see more with '\''--help'\'')]' \
'--help[Print help (see more with '\''--help'\'')]' \
&& ret=0
;;
(move)
_arguments "${_arguments_options[@]}" : \
'--to=[Any node of the shard that gets them, as HOST\:PORT or as a URL]:ADDRESS:_default' \
'--timeout=[How long to wait for the nodes to agree and for a replica to be in sync; a bare number means seconds]:TIME:_default' \
'--user=[Log in as this user, which needs all permissions \[default\: TANIST_USER, or default\]]:USER:_default' \
'--cacert=[Certificates of the authorities that issued those of the servers \[default\: the authorities of this system\]]:FILE:_default' \
'--cert=[Certificate to show to the servers (tls-auth-clients)]:FILE:_default' \
'--key=[Key of that certificate; TANIST_TLS_KEY_FILE_PASS has its password if it is encrypted]:FILE:_default' \
'(--yes)--dry-run[Only show the plan]' \
'--yes[Carry out the plan without asking]' \
'--tls[Connect with TLS, as rediss\:// and the following options also do]' \
'--any-host[Accept certificates of the authorities for any host]' \
'-h[Print help]' \
'--help[Print help]' \
':slots -- Slots and ranges, such as 0-99,200:_default' \
&& ret=0
;;
(wait)
_arguments "${_arguments_options[@]}" : \
'--timeout=[Give up after this time; a bare number means seconds \[default\: never\]]:TIME:_default' \
'-h[Print help (see more with '\''--help'\'')]' \
'--help[Print help (see more with '\''--help'\'')]' \
&& ret=0
;;
        esac
    ;;
esac
;;
(status)
_arguments "${_arguments_options[@]}" : \
'--wait=[Wait up to this time until the group is healthy; a bare number means seconds]:TIME:_default' \
'-u+[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--node=[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--url=[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--sentinel=[Sentinels of a group, as HOST\:PORT or as URLs, with commas between them]:ADDRESSES:_default' \
'--cluster=[Nodes of a cluster, as HOST\:PORT or as URLs, with commas between them]:ADDRESSES:_default' \
'--dir=[Directory of a group or cluster that \`tanist up\` has started]:DIR:_files' \
'--name=[Name of the group, if its sentinels have several]:NAME:_default' \
'--user=[Log in to the nodes as this user, which needs all permissions \[default\: TANIST_USER, or default\]]:USER:_default' \
'--sentinel-user=[Log in to the sentinels as this user, which needs all permissions \[default\: TANIST_SENTINEL_USER, or default\]]:USER:_default' \
'--cacert=[Certificates of the authorities that issued those of the servers \[default\: the authorities of this system\]]:FILE:_default' \
'--cert=[Certificate to show to the servers (tls-auth-clients)]:FILE:_default' \
'--key=[Key of that certificate; TANIST_TLS_KEY_FILE_PASS has its password if it is encrypted]:FILE:_default' \
'--json[Print the status as JSON]' \
'--agree[Require only that all members agree, for a group that is too small to survive a failure]' \
'--tls[Connect with TLS, as rediss\:// and the following options also do]' \
'--any-host[Accept certificates of the authorities for any host]' \
'-h[Print help (see more with '\''--help'\'')]' \
'--help[Print help (see more with '\''--help'\'')]' \
&& ret=0
;;
(serve)
_arguments "${_arguments_options[@]}" : \
'--listen=[Address to listen on]:HOST:PORT:_default' \
'*--allow-host=[A public name under which browsers reach the page; IP addresses and private names are always accepted]:NAME:_default' \
'-u+[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--node=[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--url=[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--sentinel=[Sentinels of a group, as HOST\:PORT or as URLs, with commas between them]:ADDRESSES:_default' \
'--cluster=[Nodes of a cluster, as HOST\:PORT or as URLs, with commas between them]:ADDRESSES:_default' \
'--dir=[Directory of a group or cluster that \`tanist up\` has started]:DIR:_files' \
'--name=[Name of the group, if its sentinels have several]:NAME:_default' \
'--user=[Log in to the nodes as this user, which needs all permissions \[default\: TANIST_USER, or default\]]:USER:_default' \
'--sentinel-user=[Log in to the sentinels as this user, which needs all permissions \[default\: TANIST_SENTINEL_USER, or default\]]:USER:_default' \
'--cacert=[Certificates of the authorities that issued those of the servers \[default\: the authorities of this system\]]:FILE:_default' \
'--cert=[Certificate to show to the servers (tls-auth-clients)]:FILE:_default' \
'--key=[Key of that certificate; TANIST_TLS_KEY_FILE_PASS has its password if it is encrypted]:FILE:_default' \
'--tls[Connect with TLS, as rediss\:// and the following options also do]' \
'--any-host[Accept certificates of the authorities for any host]' \
'-h[Print help (see more with '\''--help'\'')]' \
'--help[Print help (see more with '\''--help'\'')]' \
&& ret=0
;;
(failover)
_arguments "${_arguments_options[@]}" : \
'--to=[The replica that becomes the primary \[default\: the best one\]]:HOST[:PORT]:_default' \
'--shard=[In a cluster\: any node of the shard]:HOST[:PORT]:_default' \
'(--shard)--slot=[In a cluster\: any slot of the shard]:SLOT:_default' \
'--timeout=[How long to wait for the new primary; a bare number means seconds]:TIME:_default' \
'-u+[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--node=[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--url=[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--sentinel=[Sentinels of a group, as HOST\:PORT or as URLs, with commas between them]:ADDRESSES:_default' \
'--cluster=[Nodes of a cluster, as HOST\:PORT or as URLs, with commas between them]:ADDRESSES:_default' \
'--dir=[Directory of a group or cluster that \`tanist up\` has started]:DIR:_files' \
'--name=[Name of the group, if its sentinels have several]:NAME:_default' \
'--user=[Log in to the nodes as this user, which needs all permissions \[default\: TANIST_USER, or default\]]:USER:_default' \
'--sentinel-user=[Log in to the sentinels as this user, which needs all permissions \[default\: TANIST_SENTINEL_USER, or default\]]:USER:_default' \
'--cacert=[Certificates of the authorities that issued those of the servers \[default\: the authorities of this system\]]:FILE:_default' \
'--cert=[Certificate to show to the servers (tls-auth-clients)]:FILE:_default' \
'--key=[Key of that certificate; TANIST_TLS_KEY_FILE_PASS has its password if it is encrypted]:FILE:_default' \
'(--to)--allow-lost-writes[Switch over even if that can lose writes\: with only sentinels of Redis, or if the primary cannot be reached]' \
'--tls[Connect with TLS, as rediss\:// and the following options also do]' \
'--any-host[Accept certificates of the authorities for any host]' \
'-h[Print help (see more with '\''--help'\'')]' \
'--help[Print help (see more with '\''--help'\'')]' \
&& ret=0
;;
(watch)
_arguments "${_arguments_options[@]}" : \
'--for=[End after this time; a bare number means seconds]:TIME:_default' \
'--writers=[Number of clients that write; in a cluster, to each shard]:WRITERS:_default' \
'--rate=[Writes per second and client]:RATE:_default' \
'--max-gap=[Longest accepted time without an acknowledged write; a bare number means milliseconds]:TIME:_default' \
'-u+[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--node=[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--url=[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--sentinel=[Sentinels of a group, as HOST\:PORT or as URLs, with commas between them]:ADDRESSES:_default' \
'--cluster=[Nodes of a cluster, as HOST\:PORT or as URLs, with commas between them]:ADDRESSES:_default' \
'--dir=[Directory of a group or cluster that \`tanist up\` has started]:DIR:_files' \
'--name=[Name of the group, if its sentinels have several]:NAME:_default' \
'--cacert=[Certificates of the authorities that issued those of the servers \[default\: the authorities of this system\]]:FILE:_default' \
'--cert=[Certificate to show to the servers (tls-auth-clients)]:FILE:_default' \
'--key=[Key of that certificate; TANIST_TLS_KEY_FILE_PASS has its password if it is encrypted]:FILE:_default' \
'--user=[Log in to the nodes as this user, which needs all permissions \[default\: TANIST_USER, or default\]]:USER:_default' \
'--sentinel-user=[Log in to the sentinels as this user, which needs all permissions \[default\: TANIST_SENTINEL_USER, or default\]]:USER:_default' \
'--accept-loss[Also write so many keys that the group can evict its own]' \
'--json[Print the report as JSON]' \
'--tls[Connect with TLS, as rediss\:// and the following options also do]' \
'--any-host[Accept certificates of the authorities for any host]' \
'-h[Print help (see more with '\''--help'\'')]' \
'--help[Print help (see more with '\''--help'\'')]' \
&& ret=0
;;
(down)
_arguments "${_arguments_options[@]}" : \
'--dir=[Directory of the group]:DIR:_files' \
'--force[Kill nodes that cannot save their data; unsaved data is lost]' \
'-h[Print help]' \
'--help[Print help]' \
&& ret=0
;;
(drill)
_arguments "${_arguments_options[@]}" : \
'--runs=[Number of runs; with several, the report shows medians]:RUNS:_default' \
'--writers=[Number of clients that write]:WRITERS:_default' \
'--confirming=[How many of these clients send WAIT 1 after each write]:CONFIRMING:_default' \
'--pipeline=[Writes that a client sends before it reads the replies]:PIPELINE:_default' \
'--rate=[Maximum writes per second and client \[default\: no limit\]]:RATE:_default' \
'--warm-up=[Time of writing before the fault; a bare number means milliseconds]:TIME:_default' \
'--patience=[Time limit for the failover, and then for the recovery; a bare number means seconds]:TIME:_default' \
'--down-for=[How long the primary stays down, stopped or cut off; a bare number means milliseconds \[default\: 0 for reboot and outage, 8s for cut-off, else until the failover is complete\]]:TIME:_default' \
'-u+[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--node=[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--url=[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--sentinel=[Sentinels of a group, as HOST\:PORT or as URLs, with commas between them]:ADDRESSES:_default' \
'--cluster=[Nodes of a cluster, as HOST\:PORT or as URLs, with commas between them]:ADDRESSES:_default' \
'--dir=[Directory of a group or cluster that \`tanist up\` has started]:DIR:_files' \
'--name=[Name of the group, if its sentinels have several]:NAME:_default' \
'--cacert=[Certificates of the authorities that issued those of the servers \[default\: the authorities of this system\]]:FILE:_default' \
'--cert=[Certificate to show to the servers (tls-auth-clients)]:FILE:_default' \
'--key=[Key of that certificate; TANIST_TLS_KEY_FILE_PASS has its password if it is encrypted]:FILE:_default' \
'--down-after=[down-after-milliseconds of the sentinels, or cluster-node-timeout; a bare number means milliseconds \[default\: 1s, and silent-after-milliseconds 300\]]:TIME:_default' \
'(--sentinels --sentinel-directive --sentinel-bin --proxies)--shards=[Test a cluster with this many shards instead of a group with sentinels; the fault hits the first shard]:N:_default' \
'--nodes=[Number of nodes, at least 2 \[default\: 3; in each shard of a cluster\: 2\]]:NODES:_default' \
'--sentinels=[Number of sentinels \[default\: 3\]]:SENTINELS:_default' \
'--port=[First port of the temporary group; the others follow \[default\: any free ports\]]:PORT:_default' \
'--quorum-commit=[Acknowledge a write when a majority of the nodes has it; =no replicates asynchronously, as Redis does \[default\: yes, or the nodes'\'' '\''quorum-commit auto'\'' if they do not sync each write or are too few\]]::yes|no:_default' \
'*--directive=[Directive for every node, '\''NAME VALUE'\''; can be repeated]:LINE:_default' \
'*--sentinel-directive=[Directive for every sentinel; %name% is the group'\''s name; can be repeated]:LINE:_default' \
'--server-bin=[Server program to test, such as /usr/bin/redis-server \[default\: Tanist\]]:PATH:_files' \
'--sentinel-bin=[Sentinel program to test, such as /usr/bin/redis-sentinel \[default\: Tanist\]]:PATH:_files' \
'--user=[Log in to the nodes as this user, which needs all permissions \[default\: TANIST_USER, or default\]]:USER:_default' \
'--sentinel-user=[Log in to the sentinels as this user, which needs all permissions \[default\: TANIST_SENTINEL_USER, or default\]]:USER:_default' \
'--json[Print the report as JSON]' \
'--accept-loss[Also run a drill that evicts or deletes the group'\''s own data, such as an outage without append-only files]' \
'--coordinated[Send SENTINEL FAILOVER with COORDINATED, for Valkey; Tanist'\''s failover is always coordinated]' \
'(-u --node --sentinel --cluster)--proxy[Let as many clients again write through tanist proxy, and report their errors and duplicates]' \
'--tls[Connect with TLS, as rediss\:// and the following options also do]' \
'--any-host[Accept certificates of the authorities for any host]' \
'--proxies[For cut-off\: connect the hosts through local proxies, also as root]' \
'--keep[Keep the directory of the temporary group]' \
'-h[Print help (see more with '\''--help'\'')]' \
'--help[Print help (see more with '\''--help'\'')]' \
':fault -- What happens to the primary:((crash\:"Kill the primary (SIGKILL); start it again after the failover"
hang\:"Stop the primary (SIGSTOP); continue it after the failover"
reboot\:"Kill the primary, delete its data and start it again at once"
planned\:"Replace the primary with SENTINEL FAILOVER or CLUSTER FAILOVER; no write may be lost"
cut-off\:"Separate the primary and the clients on its host from the group; reconnect them later"
outage\:"Kill all nodes at once and start them again"
full-disk\:"Let all writes to the primary'\''s files fail until the failover; no write may be lost"))' \
&& ret=0
;;
(durability)
_arguments "${_arguments_options[@]}" : \
'*--fault=[Fault to test; can be repeated \[default\: all but full-disk\]]:FAULT:((crash\:"Kill the primary (SIGKILL); start it again after the failover"
hang\:"Stop the primary (SIGSTOP); continue it after the failover"
reboot\:"Kill the primary, delete its data and start it again at once"
planned\:"Replace the primary with SENTINEL FAILOVER or CLUSTER FAILOVER; no write may be lost"
cut-off\:"Separate the primary and the clients on its host from the group; reconnect them later"
outage\:"Kill all nodes at once and start them again"
full-disk\:"Let all writes to the primary'\''s files fail until the failover; no write may be lost"))' \
'--writers=[Number of clients that write]:WRITERS:_default' \
'--rate=[Maximum writes per second and client \[default\: no limit\]]:RATE:_default' \
'--down-after=[down-after-milliseconds of the sentinels, or cluster-node-timeout; a bare number means milliseconds \[default\: 1s, and silent-after-milliseconds 300\]]:TIME:_default' \
'(--sentinels --sentinel-directive --sentinel-bin --proxies)--shards=[Test a cluster with this many shards instead of a group with sentinels; the fault hits the first shard]:N:_default' \
'--nodes=[Number of nodes, at least 2 \[default\: 3; in each shard of a cluster\: 2\]]:NODES:_default' \
'--sentinels=[Number of sentinels \[default\: 3\]]:SENTINELS:_default' \
'--port=[First port of the temporary group; the others follow \[default\: any free ports\]]:PORT:_default' \
'--quorum-commit=[Acknowledge a write when a majority of the nodes has it; =no replicates asynchronously, as Redis does \[default\: yes, or the nodes'\'' '\''quorum-commit auto'\'' if they do not sync each write or are too few\]]::yes|no:_default' \
'*--directive=[Directive for every node, '\''NAME VALUE'\''; can be repeated]:LINE:_default' \
'*--sentinel-directive=[Directive for every sentinel; %name% is the group'\''s name; can be repeated]:LINE:_default' \
'--server-bin=[Server program to test, such as /usr/bin/redis-server \[default\: Tanist\]]:PATH:_files' \
'--sentinel-bin=[Sentinel program to test, such as /usr/bin/redis-sentinel \[default\: Tanist\]]:PATH:_files' \
'--coordinated[Send SENTINEL FAILOVER with COORDINATED, for Valkey; Tanist'\''s failover is always coordinated]' \
'--json[Print the result as JSON]' \
'--proxies[For cut-off\: connect the hosts through local proxies, also as root]' \
'--keep[Keep the directory of the temporary group]' \
'-h[Print help (see more with '\''--help'\'')]' \
'--help[Print help (see more with '\''--help'\'')]' \
&& ret=0
;;
(design)
_arguments "${_arguments_options[@]}" : \
'(--verify)*--choose=[Make a choice yourself\: shards, replicas, replication, persistence or silent-after]:NAME=VALUE:_default' \
'(--verify)--out=[Write the topology file, the configuration files and the values for the chart into this new directory]:DIR:_files' \
'*--verify=[Check a topology file, or the configuration files of all nodes and sentinels, instead of designing. Write HOST=FILE or ZONE/HOST=FILE to say where a member runs]:FILE:_default' \
'--server=[The server that runs those configuration files \[default\: tanist if only it accepts them, or else redis\]]:SERVER:(tanist redis valkey)' \
'--shards=[Number of shards, if they are those of a cluster. The first files are the primaries, and the others follow them in turn]:NUMBER:_default' \
'--name=[Name of the group, if the sentinels'\'' files have several]:NAME:_default' \
'(--verify --prove --out --json --measure --choose)--serve=[Show the designer in a browser, at this address \[default\: 127.0.0.1\:8080\]]::HOST:PORT:_default' \
'--data=[Size of all keys and values \[default\: 1gb\]]:SIZE:_default' \
'--value-size=[Average size of a value \[default\: 256\]]:SIZE:_default' \
'--ops=[Operations per second at the peak \[default\: 10k\]]:NUMBER:_default' \
'--writes=[Share of the operations that write \[default\: 20%\]]:PERCENT:_default' \
'--pipeline=[Commands that a client sends at a time \[default\: 1\]]:NUMBER:_default' \
'--use=[A store keeps every key, and a cache may evict them\: store or cache \[default\: store\]]:KIND:_default' \
'--max-loss=[Acknowledged writes that a fault may lose\: 0, a time, or all, as a cache may by default \[default\: 0\]]:TIME:_default' \
'--max-downtime=[How long writes may stop in a fault other than a power failure \[default\: 5s\]]:TIME:_default' \
'*--survive=[The faults to survive\: process, host or zone, and power \[default\: host,power\]]:FAULTS:_default' \
'*--hosts=[Number of available hosts, or their names \[default\: any\]]:NUMBER|NAMES:_default' \
'*--zones=[Number of available zones, or their names \[default\: 3\]]:NUMBER|NAMES:_default' \
'--host-memory=[Memory of a host \[default\: 16gb\]]:SIZE:_default' \
'--host-cores=[Processor cores of a host \[default\: 8\]]:NUMBER:_default' \
'--reads=[Where clients read\: primary or replicas \[default\: primary\]]:NODES:_default' \
'--measure[Measure the capacity of a node on this machine, instead of estimating it from the benchmarks]' \
'--prove[Start the deployment on this machine with at most three shards, cause each fault, and measure what it does]' \
'--json[Print the result as JSON]' \
'-h[Print help (see more with '\''--help'\'')]' \
'--help[Print help (see more with '\''--help'\'')]' \
&& ret=0
;;
(doctor)
_arguments "${_arguments_options[@]}" : \
'--quorum-commit=[With --fix\: also set '\''quorum-commit yes'\'', so that a failover loses no acknowledged write]::yes|no:_default' \
'--fail-on=[The lowest severity that makes the exit status 1]:SEVERITY:((note\:"Any finding, also a choice that may be intended"
warning\:"A likely mistake, or worse"
critical\:"A missed requirement, or a loss of data or service in the next fault"))' \
'-u+[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--node=[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--url=[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--sentinel=[Sentinels of a group, as HOST\:PORT or as URLs, with commas between them]:ADDRESSES:_default' \
'--cluster=[Nodes of a cluster, as HOST\:PORT or as URLs, with commas between them]:ADDRESSES:_default' \
'--dir=[Directory of a group or cluster that \`tanist up\` has started]:DIR:_files' \
'--name=[Name of the group, if its sentinels have several]:NAME:_default' \
'--user=[Log in to the nodes as this user, which needs all permissions \[default\: TANIST_USER, or default\]]:USER:_default' \
'--sentinel-user=[Log in to the sentinels as this user, which needs all permissions \[default\: TANIST_SENTINEL_USER, or default\]]:USER:_default' \
'--cacert=[Certificates of the authorities that issued those of the servers \[default\: the authorities of this system\]]:FILE:_default' \
'--cert=[Certificate to show to the servers (tls-auth-clients)]:FILE:_default' \
'--key=[Key of that certificate; TANIST_TLS_KEY_FILE_PASS has its password if it is encrypted]:FILE:_default' \
'--data=[Size of all keys and values \[default\: 1gb\]]:SIZE:_default' \
'--value-size=[Average size of a value \[default\: 256\]]:SIZE:_default' \
'--ops=[Operations per second at the peak \[default\: 10k\]]:NUMBER:_default' \
'--writes=[Share of the operations that write \[default\: 20%\]]:PERCENT:_default' \
'--pipeline=[Commands that a client sends at a time \[default\: 1\]]:NUMBER:_default' \
'--use=[A store keeps every key, and a cache may evict them\: store or cache \[default\: store\]]:KIND:_default' \
'--max-loss=[Acknowledged writes that a fault may lose\: 0, a time, or all, as a cache may by default \[default\: 0\]]:TIME:_default' \
'--max-downtime=[How long writes may stop in a fault other than a power failure \[default\: 5s\]]:TIME:_default' \
'*--survive=[The faults to survive\: process, host or zone, and power \[default\: host,power\]]:FAULTS:_default' \
'*--hosts=[Number of available hosts, or their names \[default\: any\]]:NUMBER|NAMES:_default' \
'*--zones=[Number of available zones, or their names \[default\: 3\]]:NUMBER|NAMES:_default' \
'--host-memory=[Memory of a host \[default\: 16gb\]]:SIZE:_default' \
'--host-cores=[Processor cores of a host \[default\: 8\]]:NUMBER:_default' \
'--reads=[Where clients read\: primary or replicas \[default\: primary\]]:NODES:_default' \
'--json[Print the report as JSON]' \
'(--json)--fix[Apply the safe fixes, and save them in the files of the members]' \
'-y[With --fix\: do not ask]' \
'--yes[With --fix\: do not ask]' \
'--tls[Connect with TLS, as rediss\:// and the following options also do]' \
'--any-host[Accept certificates of the authorities for any host]' \
'-h[Print help (see more with '\''--help'\'')]' \
'--help[Print help (see more with '\''--help'\'')]' \
&& ret=0
;;
(check)
_arguments "${_arguments_options[@]}" : \
'--fix[Remove the incomplete or damaged end of an append-only file, or accept an edit that is found in it. Asks first; without a terminal, only removes an incomplete end]' \
'-y[With --fix\: do not ask]' \
'--yes[With --fix\: do not ask]' \
'(--fix)--accept-edit[Accept the commands of an append-only file as they are, after you have edited it by hand]' \
'-h[Print help (see more with '\''--help'\'')]' \
'--help[Print help (see more with '\''--help'\'')]' \
'*:files -- Files such as redis.conf, sentinel.conf, users.acl, dump.rdb, appendonly.aof.manifest or a state file, or the directory of an append-only file or a group:_files' \
&& ret=0
;;
(backup)
_arguments "${_arguments_options[@]}" : \
'--to=[The archive\: a directory, or s3\://BUCKET/PREFIX]:ARCHIVE:_default' \
'--keep=[Remove what is only needed for points that are this much older than the newest one, such as 14d \[default\: keep all\]]:TIME:_default' \
'--snapshot-every=[The time between two snapshots; a restore replays the log since the last one \[default\: 6h\]]:TIME:_default' \
'--log-every=[The time between two uploads of the log; a longer one saves requests, and loses more with the whole group \[default\: 1s\]]:TIME:_default' \
'--listen=[Serve /metrics over HTTP at this address, such as 0.0.0.0\:9124]:ADDRESS:_default' \
'--scratch=[Directory for temporary files, which can be as large as the data \[default\: TMPDIR, or /var/tmp\]]:DIR:_files' \
'-u+[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--node=[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--url=[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--sentinel=[Sentinels of a group, as HOST\:PORT or as URLs, with commas between them]:ADDRESSES:_default' \
'--cluster=[Nodes of a cluster, as HOST\:PORT or as URLs, with commas between them]:ADDRESSES:_default' \
'--dir=[Directory of a group or cluster that \`tanist up\` has started]:DIR:_files' \
'--name=[Name of the group, if its sentinels have several]:NAME:_default' \
'--user=[Log in to the nodes as this user, which needs all permissions \[default\: TANIST_USER, or default\]]:USER:_default' \
'--sentinel-user=[Log in to the sentinels as this user, which needs all permissions \[default\: TANIST_SENTINEL_USER, or default\]]:USER:_default' \
'--cacert=[Certificates of the authorities that issued those of the servers \[default\: the authorities of this system\]]:FILE:_default' \
'--cert=[Certificate to show to the servers (tls-auth-clients)]:FILE:_default' \
'--key=[Key of that certificate; TANIST_TLS_KEY_FILE_PASS has its password if it is encrypted]:FILE:_default' \
'--follow[Keep running, and store the log and further snapshots]' \
'--adopt[Continue the archive of a deployment that this one has replaced]' \
'--tls[Connect with TLS, as rediss\:// and the following options also do]' \
'--any-host[Accept certificates of the authorities for any host]' \
'-h[Print help (see more with '\''--help'\'')]' \
'--help[Print help (see more with '\''--help'\'')]' \
":: :_tanist__subcmd__backup_commands" \
"*::: :->backup" \
&& ret=0

    case $state in
    (backup)
        words=($line[1] "${words[@]}")
        (( CURRENT += 1 ))
        curcontext="${curcontext%:*:*}:tanist-backup-command-$line[1]:"
        case $line[1] in
            (list)
_arguments "${_arguments_options[@]}" : \
'--json[Print JSON]' \
'-h[Print help (see more with '\''--help'\'')]' \
'--help[Print help (see more with '\''--help'\'')]' \
':archive -- A directory, or s3\://BUCKET/PREFIX:_default' \
&& ret=0
;;
(search)
_arguments "${_arguments_options[@]}" : \
'*--command=[Only commands with this name; can be repeated. The log has effects, so a script appears as its commands]:NAME:_default' \
'*--key=[Only commands with a key that matches this pattern of SCAN, and flushes; can be repeated]:PATTERN:_default' \
'--since=[The first second to search \[default\: a day before the last one\]]:TIME:_default' \
'--until=[The last second to search \[default\: the end of the archive\]]:TIME:_default' \
'--limit=[Show this many commands, the newest last]:N:_default' \
'--json[Print JSON]' \
'-h[Print help]' \
'--help[Print help]' \
':archive -- A directory, or s3\://BUCKET/PREFIX:_default' \
&& ret=0
;;
(verify)
_arguments "${_arguments_options[@]}" : \
'--at=[The data as it was when this second began, such as '\''2027-01-05 14\:31\:07'\''; local time unless it ends in Z or an offset \[default\: the newest point\]]:TIME:_default' \
'(--at)--before=[The data just before the last command with this name, or before a place that \`tanist backup search\` has printed]:COMMAND:_default' \
'--choice=[Which place a time means if a clock has jumped; the command lists them when it needs this]:N:_default' \
'*--rename-command=[A rename-command line of the source, for a log of version 0.2.0, which does not record them; can be repeated]:COMMAND:_default:COMMAND:_default' \
'--scratch=[Directory for temporary files, which can be as large as the data \[default\: TMPDIR, or /var/tmp\]]:DIR:_files' \
'(--at --before --choice)--all[Check all points\: load each snapshot with its log up to the next one]' \
'-h[Print help (see more with '\''--help'\'')]' \
'--help[Print help (see more with '\''--help'\'')]' \
':archive -- A directory, or s3\://BUCKET/PREFIX:_default' \
&& ret=0
;;
        esac
    ;;
esac
;;
(restore)
_arguments "${_arguments_options[@]}" : \
'--config=[The configuration file of a stopped node]:FILE:_files' \
'--at=[The data as it was when this second began, such as '\''2027-01-05 14\:31\:07'\''; local time unless it ends in Z or an offset \[default\: the newest point\]]:TIME:_default' \
'(--at)--before=[The data just before the last command with this name, or before a place that \`tanist backup search\` has printed]:COMMAND:_default' \
'--choice=[Which place a time means if a clock has jumped; the command lists them when it needs this]:N:_default' \
'*--rename-command=[A rename-command line of the source, for a log of version 0.2.0, which does not record them; can be repeated]:COMMAND:_default:COMMAND:_default' \
'*--keys=[Bring back only the keys that match this pattern of SCAN, and delete none; can be repeated]:PATTERN:_default' \
'--db=[Apply --keys only to this database \[default\: all\]]:NUMBER:_default' \
'--set-aside=[The archive that gets the present data first \[default\: a new directory before-restore-TIME\]]:ARCHIVE:_default' \
'--scratch=[Directory for temporary files, which can be as large as the data \[default\: TMPDIR, or /var/tmp\]]:DIR:_files' \
'(-u --node --sentinel --cluster --dir --set-aside)--into=[Start a new local group with the data in this directory, and change nothing else]:DIR:_files' \
'-u+[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--node=[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--url=[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--sentinel=[Sentinels of a group, as HOST\:PORT or as URLs, with commas between them]:ADDRESSES:_default' \
'--cluster=[Nodes of a cluster, as HOST\:PORT or as URLs, with commas between them]:ADDRESSES:_default' \
'--dir=[Directory of a group or cluster that \`tanist up\` has started]:DIR:_files' \
'--name=[Name of the group, if its sentinels have several]:NAME:_default' \
'--user=[Log in to the nodes as this user, which needs all permissions \[default\: TANIST_USER, or default\]]:USER:_default' \
'--sentinel-user=[Log in to the sentinels as this user, which needs all permissions \[default\: TANIST_SENTINEL_USER, or default\]]:USER:_default' \
'--cacert=[Certificates of the authorities that issued those of the servers \[default\: the authorities of this system\]]:FILE:_default' \
'--cert=[Certificate to show to the servers (tls-auth-clients)]:FILE:_default' \
'--key=[Key of that certificate; TANIST_TLS_KEY_FILE_PASS has its password if it is encrypted]:FILE:_default' \
'--ignore-slots[In a cluster, also restore a backup that lacks slots of the shard. That deletes their keys]' \
'--new-group[Take the node out of its group and begin a new one, as for the test of a backup or with a clone of a host]' \
'--replace-group[Replace the data of the node'\''s group without a question]' \
'--partial[With --keys, accept a point at which the archive lacks some shards of a cluster]' \
'--yes[Do not ask before the data is replaced]' \
'--dry-run[Check the archive and show the plan, and change nothing]' \
'--tls[Connect with TLS, as rediss\:// and the following options also do]' \
'--any-host[Accept certificates of the authorities for any host]' \
'-h[Print help (see more with '\''--help'\'')]' \
'--help[Print help (see more with '\''--help'\'')]' \
'::backup -- An archive\: a directory, or s3\://BUCKET/PREFIX. With --config\: a snapshot file, or a copy of the directory of the append-only file \[default\: the node'\''s own files\]:_files' \
'*:directives -- The options that the node is started with, such as --dir and --port:_default' \
&& ret=0
;;
(set-aside)
_arguments "${_arguments_options[@]}" : \
'-h[Print help (see more with '\''--help'\'')]' \
'--help[Print help (see more with '\''--help'\'')]' \
":: :_tanist__subcmd__set-aside_commands" \
"*::: :->set-aside" \
&& ret=0

    case $state in
    (set-aside)
        words=($line[1] "${words[@]}")
        (( CURRENT += 1 ))
        curcontext="${curcontext%:*:*}:tanist-set-aside-command-$line[1]:"
        case $line[1] in
            (list)
_arguments "${_arguments_options[@]}" : \
'-h[Print help]' \
'--help[Print help]' \
'::dir -- The dir of a node, or the directory of a local group \[default\: cluster, the current directory or /var/lib/tanist, whichever has the files of a node\]:_files' \
&& ret=0
;;
(show)
_arguments "${_arguments_options[@]}" : \
'--resp[Print the commands in the encoding of the protocol, for '\''redis-cli --pipe'\'']' \
'-h[Print help (see more with '\''--help'\'')]' \
'--help[Print help (see more with '\''--help'\'')]' \
'*:files -- Files that '\''list'\'' has printed, or copies of them:_files' \
&& ret=0
;;
(delete)
_arguments "${_arguments_options[@]}" : \
'-h[Print help]' \
'--help[Print help]' \
'*:files -- Files that '\''list'\'' has printed:_files' \
&& ret=0
;;
        esac
    ;;
esac
;;
(health)
_arguments "${_arguments_options[@]}" : \
'--port=[Port of the node or sentinel \[default\: that of the node in TANIST_TOPOLOGY, or 6379\]]:PORT:_default' \
'-u+[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--node=[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--url=[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--sentinel=[Sentinels of a group, as HOST\:PORT or as URLs, with commas between them]:ADDRESSES:_default' \
'--cluster=[Nodes of a cluster, as HOST\:PORT or as URLs, with commas between them]:ADDRESSES:_default' \
'--dir=[Directory of a group or cluster that \`tanist up\` has started]:DIR:_files' \
'--user=[Log in as this user for --ready]:USER:_default' \
'--cacert=[Certificates of the authorities that issued those of the servers \[default\: the authorities of this system\]]:FILE:_default' \
'--cert=[Certificate to show to the servers (tls-auth-clients)]:FILE:_default' \
'--key=[Key of that certificate; TANIST_TLS_KEY_FILE_PASS has its password if it is encrypted]:FILE:_default' \
'--ready[Also require that a node can serve clients\: as a primary, or as a replica in sync that counts for quorum commit]' \
'--tls[Connect with TLS, as rediss\:// and the following options also do]' \
'--any-host[Accept certificates of the authorities for any host]' \
'-h[Print help (see more with '\''--help'\'')]' \
'--help[Print help (see more with '\''--help'\'')]' \
&& ret=0
;;
(step-down)
_arguments "${_arguments_options[@]}" : \
'--port=[Port of the node \[default\: that in TANIST_TOPOLOGY, or 6379\]]:PORT:_default' \
'--name=[Name of the group \[default\: TANIST_GROUP, or the group of the node\]]:NAME:_default' \
'--timeout=[How long to wait for the new primary; a bare number means seconds]:TIME:_default' \
'-u+[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--node=[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--url=[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--sentinel=[Sentinels of a group, as HOST\:PORT or as URLs, with commas between them]:ADDRESSES:_default' \
'--cluster=[Nodes of a cluster, as HOST\:PORT or as URLs, with commas between them]:ADDRESSES:_default' \
'--dir=[Directory of a group or cluster that \`tanist up\` has started]:DIR:_files' \
'--user=[Log in to the nodes as this user, which needs all permissions \[default\: TANIST_USER, or default\]]:USER:_default' \
'--sentinel-user=[Log in to the sentinels as this user, which needs all permissions \[default\: TANIST_SENTINEL_USER, or default\]]:USER:_default' \
'--cacert=[Certificates of the authorities that issued those of the servers \[default\: the authorities of this system\]]:FILE:_default' \
'--cert=[Certificate to show to the servers (tls-auth-clients)]:FILE:_default' \
'--key=[Key of that certificate; TANIST_TLS_KEY_FILE_PASS has its password if it is encrypted]:FILE:_default' \
'--allow-lost-writes[Switch over even if that can lose writes\: with only sentinels of Redis, or if the sentinel cannot reach the primary]' \
'--tls[Connect with TLS, as rediss\:// and the following options also do]' \
'--any-host[Accept certificates of the authorities for any host]' \
'-h[Print help (see more with '\''--help'\'')]' \
'--help[Print help (see more with '\''--help'\'')]' \
&& ret=0
;;
(proxy)
_arguments "${_arguments_options[@]}" : \
'--port=[Port to listen on]:PORT:_default' \
'--bind=[Address to listen on \[default\: 0.0.0.0, or 127.0.0.1 for --encrypt without --client-cacert\]]:BIND:_default' \
'--unixsocket=[Also listen on this Unix socket]:FILE:_default' \
'--unixsocketperm=[Permissions of that socket, such as 660 \[default\: by the umask\]]:MODE:_default' \
'--sentinel-port=[Port on which clients that are configured for sentinels get the address of this proxy]:PORT:_default' \
'--announce=[The address that they get, or that cluster libraries get, as HOST or HOST\:PORT \[default\: the host that they have reached\]]:ADDRESS:_default' \
'--metrics-port=[Port for /metrics and /health over HTTP]:PORT:_default' \
'--threads=[Number of threads that serve clients; each has its own link to the primary]:N:_default' \
'--server-cert=[Require TLS of clients, with this certificate. Without it, their TLS is passed through, and a failover closes it]:FILE:_default' \
'--server-key=[Key of that certificate]:FILE:_default' \
'--client-cacert=[Require certificates of clients, issued by these authorities]:FILE:_default' \
'-u+[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--node=[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--url=[Any node or sentinel, as HOST\:PORT or as a URL such as rediss\://USER\:PASSWORD@HOST\:PORT]:ADDRESS:_default' \
'--sentinel=[Sentinels of a group, as HOST\:PORT or as URLs, with commas between them]:ADDRESSES:_default' \
'--cluster=[Nodes of a cluster, as HOST\:PORT or as URLs, with commas between them]:ADDRESSES:_default' \
'--dir=[Directory of a group or cluster that \`tanist up\` has started]:DIR:_files' \
'--name=[Name of the group, if its sentinels have several]:NAME:_default' \
'--user=[Log in to the nodes as this user, which needs all permissions \[default\: TANIST_USER, or default\]]:USER:_default' \
'--sentinel-user=[Log in to the sentinels as this user, which needs all permissions \[default\: TANIST_SENTINEL_USER, or default\]]:USER:_default' \
'--cacert=[Certificates of the authorities that issued those of the servers \[default\: the authorities of this system\]]:FILE:_default' \
'--cert=[Certificate to show to the servers (tls-auth-clients)]:FILE:_default' \
'--key=[Key of that certificate; TANIST_TLS_KEY_FILE_PASS has its password if it is encrypted]:FILE:_default' \
'--no-sessions[Only copy bytes\: nodes log no replies, and a failover closes the connections]' \
'--encrypt[Connect to the primary with TLS. Clients then need no certificate, unless you add --client-cacert]' \
'--tls[Connect with TLS, as rediss\:// and the following options also do]' \
'--any-host[Accept certificates of the authorities for any host]' \
'-h[Print help (see more with '\''--help'\'')]' \
'--help[Print help (see more with '\''--help'\'')]' \
&& ret=0
;;
(server)
_arguments "${_arguments_options[@]}" : \
'-h[Print help (see more with '\''--help'\'')]' \
'--help[Print help (see more with '\''--help'\'')]' \
'*:args -- Configuration file and directives:_default' \
&& ret=0
;;
(sentinel)
_arguments "${_arguments_options[@]}" : \
'-h[Print help (see more with '\''--help'\'')]' \
'--help[Print help (see more with '\''--help'\'')]' \
'*:args -- Configuration file and directives:_default' \
&& ret=0
;;
(container)
_arguments "${_arguments_options[@]}" : \
'-h[Print help (see more with '\''--help'\'')]' \
'--help[Print help (see more with '\''--help'\'')]' \
'*:args -- Configuration file and directives:_default' \
&& ret=0
;;
        esac
    ;;
esac
}

(( $+functions[_tanist_commands] )) ||
_tanist_commands() {
    local commands; commands=(
'up:Start a group or a cluster on this host and show its state; Ctrl-C stops it' \
'join:Make the node and the sentinel of this host members of a group, or add the node to a cluster' \
'leave:Remove a host from its group for good' \
'cluster:Create a cluster, add or remove nodes, or even out its shards' \
'status:Show the state of a group or a cluster' \
'serve:Show the state of a group or a cluster in a browser' \
'failover:Replace the primary of a group or a shard, without losing a write' \
'watch:Write to a group, or to each shard of a cluster, while you work on it, and report gaps and lost writes' \
'down:Stop a group and keep its data' \
'drill:Make the primary fail and report which writes were lost' \
'durability:Show how many acknowledged writes a group with these settings can lose' \
'design:Design a deployment from requirements, or check one against them' \
'doctor:Find the mistakes in a running group or cluster' \
'check:Check files or a whole group before a start' \
'backup:Back up a group or a cluster to a directory or to S3, once or continuously' \
'restore:Return to the data of a backup' \
'set-aside:List, print and delete the data that nodes have set aside' \
'health:Check whether the node or sentinel on this host answers' \
'step-down:Move the primary to another host, if it is the node on this host' \
'proxy:Give applications one address, and keep their connections through failovers' \
'server:Run one node, like redis-server' \
'sentinel:Run one sentinel, like redis-sentinel' \
'container:Run a program as the entry point of a container' \
    )
    _describe -t commands 'tanist commands' commands "$@"
}
(( $+functions[_tanist__subcmd__backup_commands] )) ||
_tanist__subcmd__backup_commands() {
    local commands; commands=(
'list:Show the times that an archive has, and its gaps' \
'search:Find writes in the archived log, to restore the data before one' \
'verify:Load a point of an archive on a private node, and replay its log' \
    )
    _describe -t commands 'tanist backup commands' commands "$@"
}
(( $+functions[_tanist__subcmd__backup__subcmd__list_commands] )) ||
_tanist__subcmd__backup__subcmd__list_commands() {
    local commands; commands=()
    _describe -t commands 'tanist backup list commands' commands "$@"
}
(( $+functions[_tanist__subcmd__backup__subcmd__search_commands] )) ||
_tanist__subcmd__backup__subcmd__search_commands() {
    local commands; commands=()
    _describe -t commands 'tanist backup search commands' commands "$@"
}
(( $+functions[_tanist__subcmd__backup__subcmd__verify_commands] )) ||
_tanist__subcmd__backup__subcmd__verify_commands() {
    local commands; commands=()
    _describe -t commands 'tanist backup verify commands' commands "$@"
}
(( $+functions[_tanist__subcmd__check_commands] )) ||
_tanist__subcmd__check_commands() {
    local commands; commands=()
    _describe -t commands 'tanist check commands' commands "$@"
}
(( $+functions[_tanist__subcmd__cluster_commands] )) ||
_tanist__subcmd__cluster_commands() {
    local commands; commands=(
'create:Make a cluster of empty nodes' \
'migrate:Copy a running cluster of Redis or Valkey, and end its writes' \
'add:Add empty nodes to a cluster, and move slots to the new shards' \
'remove:Remove nodes from a cluster, and empty them' \
'rebalance:Move slots until the shards that have some are even' \
'move:Move these slots with their keys to one shard' \
'wait:Wait until a cluster of containers has no nodes but those in its description' \
    )
    _describe -t commands 'tanist cluster commands' commands "$@"
}
(( $+functions[_tanist__subcmd__cluster__subcmd__add_commands] )) ||
_tanist__subcmd__cluster__subcmd__add_commands() {
    local commands; commands=()
    _describe -t commands 'tanist cluster add commands' commands "$@"
}
(( $+functions[_tanist__subcmd__cluster__subcmd__create_commands] )) ||
_tanist__subcmd__cluster__subcmd__create_commands() {
    local commands; commands=()
    _describe -t commands 'tanist cluster create commands' commands "$@"
}
(( $+functions[_tanist__subcmd__cluster__subcmd__migrate_commands] )) ||
_tanist__subcmd__cluster__subcmd__migrate_commands() {
    local commands; commands=()
    _describe -t commands 'tanist cluster migrate commands' commands "$@"
}
(( $+functions[_tanist__subcmd__cluster__subcmd__move_commands] )) ||
_tanist__subcmd__cluster__subcmd__move_commands() {
    local commands; commands=()
    _describe -t commands 'tanist cluster move commands' commands "$@"
}
(( $+functions[_tanist__subcmd__cluster__subcmd__rebalance_commands] )) ||
_tanist__subcmd__cluster__subcmd__rebalance_commands() {
    local commands; commands=()
    _describe -t commands 'tanist cluster rebalance commands' commands "$@"
}
(( $+functions[_tanist__subcmd__cluster__subcmd__remove_commands] )) ||
_tanist__subcmd__cluster__subcmd__remove_commands() {
    local commands; commands=()
    _describe -t commands 'tanist cluster remove commands' commands "$@"
}
(( $+functions[_tanist__subcmd__cluster__subcmd__wait_commands] )) ||
_tanist__subcmd__cluster__subcmd__wait_commands() {
    local commands; commands=()
    _describe -t commands 'tanist cluster wait commands' commands "$@"
}
(( $+functions[_tanist__subcmd__container_commands] )) ||
_tanist__subcmd__container_commands() {
    local commands; commands=()
    _describe -t commands 'tanist container commands' commands "$@"
}
(( $+functions[_tanist__subcmd__design_commands] )) ||
_tanist__subcmd__design_commands() {
    local commands; commands=()
    _describe -t commands 'tanist design commands' commands "$@"
}
(( $+functions[_tanist__subcmd__doctor_commands] )) ||
_tanist__subcmd__doctor_commands() {
    local commands; commands=()
    _describe -t commands 'tanist doctor commands' commands "$@"
}
(( $+functions[_tanist__subcmd__down_commands] )) ||
_tanist__subcmd__down_commands() {
    local commands; commands=()
    _describe -t commands 'tanist down commands' commands "$@"
}
(( $+functions[_tanist__subcmd__drill_commands] )) ||
_tanist__subcmd__drill_commands() {
    local commands; commands=()
    _describe -t commands 'tanist drill commands' commands "$@"
}
(( $+functions[_tanist__subcmd__durability_commands] )) ||
_tanist__subcmd__durability_commands() {
    local commands; commands=()
    _describe -t commands 'tanist durability commands' commands "$@"
}
(( $+functions[_tanist__subcmd__failover_commands] )) ||
_tanist__subcmd__failover_commands() {
    local commands; commands=()
    _describe -t commands 'tanist failover commands' commands "$@"
}
(( $+functions[_tanist__subcmd__health_commands] )) ||
_tanist__subcmd__health_commands() {
    local commands; commands=()
    _describe -t commands 'tanist health commands' commands "$@"
}
(( $+functions[_tanist__subcmd__join_commands] )) ||
_tanist__subcmd__join_commands() {
    local commands; commands=()
    _describe -t commands 'tanist join commands' commands "$@"
}
(( $+functions[_tanist__subcmd__leave_commands] )) ||
_tanist__subcmd__leave_commands() {
    local commands; commands=()
    _describe -t commands 'tanist leave commands' commands "$@"
}
(( $+functions[_tanist__subcmd__proxy_commands] )) ||
_tanist__subcmd__proxy_commands() {
    local commands; commands=()
    _describe -t commands 'tanist proxy commands' commands "$@"
}
(( $+functions[_tanist__subcmd__restore_commands] )) ||
_tanist__subcmd__restore_commands() {
    local commands; commands=()
    _describe -t commands 'tanist restore commands' commands "$@"
}
(( $+functions[_tanist__subcmd__sentinel_commands] )) ||
_tanist__subcmd__sentinel_commands() {
    local commands; commands=()
    _describe -t commands 'tanist sentinel commands' commands "$@"
}
(( $+functions[_tanist__subcmd__serve_commands] )) ||
_tanist__subcmd__serve_commands() {
    local commands; commands=()
    _describe -t commands 'tanist serve commands' commands "$@"
}
(( $+functions[_tanist__subcmd__server_commands] )) ||
_tanist__subcmd__server_commands() {
    local commands; commands=()
    _describe -t commands 'tanist server commands' commands "$@"
}
(( $+functions[_tanist__subcmd__set-aside_commands] )) ||
_tanist__subcmd__set-aside_commands() {
    local commands; commands=(
'list:List the files, each with the reason for it' \
'show:Print files as commands for redis-cli' \
'delete:Delete files and their notes' \
    )
    _describe -t commands 'tanist set-aside commands' commands "$@"
}
(( $+functions[_tanist__subcmd__set-aside__subcmd__delete_commands] )) ||
_tanist__subcmd__set-aside__subcmd__delete_commands() {
    local commands; commands=()
    _describe -t commands 'tanist set-aside delete commands' commands "$@"
}
(( $+functions[_tanist__subcmd__set-aside__subcmd__list_commands] )) ||
_tanist__subcmd__set-aside__subcmd__list_commands() {
    local commands; commands=()
    _describe -t commands 'tanist set-aside list commands' commands "$@"
}
(( $+functions[_tanist__subcmd__set-aside__subcmd__show_commands] )) ||
_tanist__subcmd__set-aside__subcmd__show_commands() {
    local commands; commands=()
    _describe -t commands 'tanist set-aside show commands' commands "$@"
}
(( $+functions[_tanist__subcmd__status_commands] )) ||
_tanist__subcmd__status_commands() {
    local commands; commands=()
    _describe -t commands 'tanist status commands' commands "$@"
}
(( $+functions[_tanist__subcmd__step-down_commands] )) ||
_tanist__subcmd__step-down_commands() {
    local commands; commands=()
    _describe -t commands 'tanist step-down commands' commands "$@"
}
(( $+functions[_tanist__subcmd__up_commands] )) ||
_tanist__subcmd__up_commands() {
    local commands; commands=()
    _describe -t commands 'tanist up commands' commands "$@"
}
(( $+functions[_tanist__subcmd__watch_commands] )) ||
_tanist__subcmd__watch_commands() {
    local commands; commands=()
    _describe -t commands 'tanist watch commands' commands "$@"
}

if [ "$funcstack[1]" = "_tanist" ]; then
    _tanist "$@"
else
    compdef _tanist tanist
fi
