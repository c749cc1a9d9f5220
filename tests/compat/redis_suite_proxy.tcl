# Puts `tanist proxy` between the clients of Redis' suite and each of its servers. test_redis_suite.py loads this file
# before a unit.
#
# A node keeps sessions once it has had a replica, and the proxy needs a sentinel to find it. Both run only until the first
# session works, because the tests count replicas, channels and commands. The proxy then stays with the last primary.
#
# After each passed test, the file `sessions` gets a line with the node's number of sessions, the proxy's number of
# connections, and the name of the test.

namespace eval proxy {
    # By the port of a node: the process id of its proxy, and the proxy's ports for clients and for metrics.
    array set proxies {}
    # By the id of a client: the port of its node, and the last SELECT and HELLO.
    array set nodes {}
    array set state {}
    # By the id of a client: set while it has an open transaction.
    array set in_transaction {}
    # By the id of a client that has ended its session: the command after which it can get a new connection.
    array set renewal {}
    # Entries of a log that were read ahead, by channel.
    array set entries {}
}

# Replaces a command of the suite, which remains available with the suffix `_original`.
proc proxy::wrap {name parameters body} {
    rename $name ${name}_original
    proc $name $parameters $body
}

# Sends commands on a new connection that bypasses the proxy. Returns the last reply.
proc proxy::direct {port args} {
    set client [redis_original 127.0.0.1 $port]
    try {
        foreach command $args {set reply [$client {*}$command]}
        return $reply
    } finally {
        $client close
    }
}

# Sends a request that ends its connection. Returns the output of at most two seconds, because the debugger of scripts blocks a
# node, or "unreachable".
proc proxy::fetch {port request} {
    set output ""
    set deadline [expr {[clock milliseconds] + 2000}]
    try {
        set link [socket 127.0.0.1 $port]
        fconfigure $link -blocking 0 -buffering none -translation crlf
        puts $link $request
        while {![eof $link] && [clock milliseconds] < $deadline} {
            after 1
            append output [read $link]
        }
    } trap POSIX {} {
        # The connection was refused or reset.
    }
    catch {close $link}
    expr {$output eq "" && [clock milliseconds] < $deadline ? "unreachable" : $output}
}

# Returns a field of INFO; empty without a reply.
proc proxy::field {port name} {
    lindex [regexp -inline -line "^$name:(.*)" [fetch $port "INFO\nQUIT"]] 1
}

# Returns a metric of a proxy; empty without a reply.
proc proxy::metric {port name} {
    lindex [regexp -inline -line "^$name (\\d+)" [fetch $port "GET /metrics HTTP/1.1\nHost: 127.0.0.1\nConnection: close\n"]] 1
}

proc proxy::await {what condition} {
    set deadline [expr {[clock seconds] + 60}]
    while {![uplevel 1 [list expr $condition]]} {
        if {[clock seconds] > $deadline} {error "timed out waiting for $what"}
        after 10
    }
}

# Starts a subcommand of the program, with its output in `home`. Returns the process id.
proc proxy::launch {home subcommand args} {
    exec src/tanist $subcommand {*}$args >>& $home/$subcommand.log &
}

proc proxy::start {node} {
    variable proxies
    set home [file normalize [tmpdir proxy]]
    foreach name {replica sentinel port metrics} {set $name [find_available_port $::baseport $::portcount]}
    set file [open $home/sentinel.conf w]
    puts $file "port $sentinel\nbind 127.0.0.1\ndir $home\nsentinel monitor mymaster 127.0.0.1 $node 2"
    close $file

    set helpers [launch $home server --port $replica --bind 127.0.0.1 --dir $home --save "" --replicaof 127.0.0.1 $node]
    await "the replica" {[field $replica master_link_status] eq "up"}
    lappend helpers [launch $home sentinel $home/sentinel.conf]
    await "the sentinel" {[field $sentinel sentinel_masters] ne ""}
    set pid [launch $home proxy --bind 127.0.0.1 --port $port --metrics-port $metrics --sentinel 127.0.0.1:$sentinel]
    await "the proxy" {[metric $metrics tanist_proxy_primary_known] eq "1"}
    await "a session" {[field $port tanist_proxied_clients] > 0}
    exec kill -KILL {*}$helpers
    await "the end of the replica" {[field $node connected_slaves] == 0}
    direct $node {config resetstat}
    set proxies($node) [list $pid $port $metrics]
}

# Returns the port for a new connection to a node. The proxy would hold a client of a replica or of a stopped node.
proc proxy::entrance {node} {
    variable proxies
    if {![info exists proxies($node)]} {return $node}
    expr {[regexp {role:slave|^unreachable$} [fetch $node "INFO\nQUIT"]] ? $node : [lindex $proxies($node) 1]}
}

# Gives a client a new connection with the same database and protocol, and thereby a session.
proc proxy::renew {id} {
    variable nodes
    variable state
    close $::redis::fd($id)
    set ::redis::fd($id) [socket 127.0.0.1 [entrance $nodes($id)]]
    fconfigure $::redis::fd($id) -translation binary
    dict for {method argv} $state($id) {::redis::__dispatch__raw___original $id $method $argv}
}

proc proxy::count_sessions {test} {
    variable proxies
    if {![llength $::servers] || ![info exists proxies([srv port])]} return
    # The two numbers differ for a moment after a test has closed a connection.
    for {set attempt 0} {$attempt < 5} {incr attempt; after 5} {
        set sessions [field [srv port] tanist_proxied_clients]
        set clients [metric [lindex $proxies([srv port]) 2] tanist_proxy_clients]
        if {$sessions in [list $clients ""]} break
    }
    set file [open sessions a]
    puts $file "[lmap count [list $sessions $clients] {expr {$count eq "" ? 0 : $count}}] [string map {\n " "} $test]"
    close $file
}

proxy::wrap ::reconnect args {
    set level [expr {[string is integer -strict [lindex $args 0]] ? [lindex $args 0] : 0}]
    if {![info exists ::proxy::proxies([srv $level port])]} {proxy::start [srv $level port]}
    reconnect_original {*}$args
}

proxy::wrap ::kill_server config {
    set node [dict get $config port]
    if {[info exists ::proxy::proxies($node)]} {
        # This fails if the proxy has crashed.
        exec kill -KILL [lindex $::proxy::proxies($node) 0]
        unset ::proxy::proxies($node)
    }
    kill_server_original $config
}

proxy::wrap ::redis {host port args} {
    set client [redis_original $host [proxy::entrance $port] {*}$args]
    set ::proxy::nodes($::redis::id) $port
    set ::proxy::state($::redis::id) {}
    return $client
}

proxy::wrap ::send_data_packet {fd status data args} {
    if {$status eq "ok"} {proxy::count_sessions $data}
    send_data_packet_original $fd $status $data {*}$args
}

# Some commands end a session. DEBUG bypasses the proxy instead, unless its effect depends on the connection. After the
# others, the client gets a new connection once it no longer needs the old one.
proxy::wrap ::redis::__dispatch__raw__ {id method argv} {
    namespace upvar ::proxy nodes nodes state state in_transaction in_transaction renewal renewal
    if {![info exists nodes($id)]} {tailcall __dispatch__raw___original $id $method $argv}
    set is_synchronous [expr {!$::redis::deferred($id) && !$::redis::readraw($id)}]
    set name [string tolower $method]
    set words [expr {$name in {debug client replicaof slaveof} ? [string tolower "$name $argv"] : $name}]
    if {$name eq "debug" && $is_synchronous && ![info exists in_transaction($id)] && $words ne "debug protocol attrib"} {
        return [::proxy::direct $nodes($id) {*}[lmap {key value} $state($id) {list $key {*}$value}] [list debug {*}$argv]]
    }
    switch -glob -- $words {
        multi {set in_transaction($id) 1}
        exec - discard - reset {unset -nocomplain in_transaction($id)}
        debug* {set renewal($id) exec}
        replicaof* - slaveof* {set renewal($id) "$name no one"}
        {client tracking *redirect*} {set renewal($id) "client tracking off"}
    }
    set reply [__dispatch__raw___original $id $method $argv]
    if {$name in {select hello} && [llength $argv]} {dict set state($id) $name $argv}
    if {$is_synchronous && [info exists renewal($id)] && $words eq $renewal($id) && ![info exists in_transaction($id)]} {
        unset renewal($id)
        ::proxy::renew $id
    }
    return $reply
}

# Returns the next entry of a log as a direct client would have caused it: without the sentinel's messages, the PINGs that
# carry records and notes, and a transaction that only joins one command and its record.
proc proxy::next_entry {reader stream} {
    upvar #0 ::proxy::entries($stream) pending
    while {![info exists pending] || ![llength $pending]} {
        set pending [list [$reader $stream]]
        if {[lindex $pending 0] eq "multi"} {
            while {[lindex $pending end] ni {exec ""}} {lappend pending [$reader $stream]}
        }
        set count [llength $pending]
        set pending [lsearch -all -inline -not -regexp $pending {^(ping \{?TANIST|publish __sentinel__:hello )}]
        if {[llength $pending] < $count && [llength [lsearch -all -not -regexp $pending {^(multi|exec|select \d+)$}]] <= 1} {
            set pending [lrange $pending 1 end-1]
        }
    }
    set pending [lassign $pending entry]
    return $entry
}

proxy::wrap ::read_from_aof file {
    # The sentinel has published in this database, which the tests do not use.
    while {[set entry [proxy::next_entry read_from_aof_original $file]] eq "select 0"} {}
    return $entry
}

proxy::wrap ::read_from_replication_stream stream {proxy::next_entry read_from_replication_stream_original $stream}

proxy::wrap ::close_replication_stream stream {
    unset -nocomplain ::proxy::entries($stream)
    close_replication_stream_original $stream
}
