# Runs one unit of tests/cluster in Redis' suite, instead of the suite's run.tcl, which cannot skip a test.
# Prints the results as the suite's test_helper.tcl does, so that tcl.py reads both alike.
#
#     tclsh redis_suite_cluster.tcl UNIT FIRST_PORT NODES [DIRECTIVE...]
#
# The working directory is the root of the suite, and has the file `disabled` with a name or /PATTERN per line.

set directives [lassign $argv unit first_port instances_count]
set list [open disabled]
set disabled [split [string trimright [read $list] \n] \n]
close $list

cd tests/cluster
source cluster.tcl
source ../instances.tcl
source ../../support/cluster.tcl
set ::dont_clean 1

# The tests of a unit build on each other, so the first failure ends it. The tests of init-tests.tcl, with which
# all units begin, always run and are not counted.
proc test {name code} {
    set is_setup [string match */init-tests.tcl [info script]]
    if {!$is_setup && [search_pattern_list $name $::disabled]} {
        puts "\n\[skip\]: $name"
        return
    }
    puts "\n\[testing\]: $name"
    set began [clock milliseconds]
    if {[catch {uplevel 1 $code} problem] == 1} {
        puts "\n\[err\]: $name\n$problem"
        exit 1
    }
    puts "\n\[[expr {$is_setup ? "setup" : "ok"}]\]: $name ([expr {[clock milliseconds] - $began}] ms)"
}

# Ends a node without the handover that SIGTERM causes, so that its shard needs an election.
proc crash_instance {type id} {
    exec kill -KILL [get_instance_attrib $type $id pid]
    kill_instance $type $id
}

# Gives each primary one range of slots. Scattered slots cost much more CPU time, so only the units 00 and 15 have them.
proc create_cluster {masters slaves} {
    cluster_create_with_continuous_slots $masters $slaves
}

fconfigure stdout -buffering line
if {[catch {
    spawn_instance redis $first_port $::instances_count $directives
    source ../../$unit.tcl
    foreach_redis_id id {
        if {![instance_is_killed redis $id]} {
            set state [exec ps -o state= -p [get_instance_attrib redis $id pid]]
            if {$state eq "Z"} {error "node $id has ended"}
        }
    }
}]} {
    puts "\n\[exception\]: $::errorInfo"
    exit 1
}
puts "\n\[1/1 done\]: $unit"
