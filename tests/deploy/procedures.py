"""The procedures of the manual for a group, each with the result that it promises."""

import time

from tests.lab.pages import Sections
from tests.lab.processes import run
from tests.lab.site import PASSWORD

from .installation import commands

APP = "redis-cli --user app --pass app-secret --no-auth-warning"
USERS = "app on '>app-secret' '~app:*' +@all -@dangerous '(~shared +get)'"
FILES = "cat /etc/tanist/*.conf"


def expect(text, output):
    assert text in output, f"{text!r} is not in:\n{output}"


def refused(group, host, command, text):
    """Checks that a command fails with this text, and changes nothing on its host."""
    state = f"{FILES}; systemctl is-enabled tanist-server tanist-sentinel || true; redis-cli CONFIG GET 'm*' | sort"
    before = group.run(host, state)
    expect(text, group.run(host, command, status=2))
    assert group.run(host, state) == before, f"{command} has changed the host"


def require_users_and_settings(group, host):
    expect("PONG", group.run(host, f"{APP} PING"))
    expect("NOPERM", group.run(host, f"{APP} GET other || true"))
    expect("~shared", group.run(host, "redis-cli ACL GETUSER app"))
    for name, value in (("appendonly", "yes"), ("maxmemory", "104857600")):
        expect(f"{name}\n{value}\n", group.run(host, f"redis-cli CONFIG GET {name}"))
    expect("down-after-milliseconds\n4000\n", group.run(host, "redis-cli -p 26379 SENTINEL MASTER mymaster"))


def require_protected_sentinels(group):
    """Without a password, a client finds the primary and can change nothing."""
    changes = ["SENTINEL SET mymaster quorum 2", "SENTINEL FAILOVER mymaster", "PUBLISH __sentinel__:hello x", "ACL SETUSER x"]
    for host in group.hosts:
        cli = "unset REDISCLI_AUTH; redis-cli -p 26379"
        expect("6379", group.run(host, f"{cli} SENTINEL GET-MASTER-ADDR-BY-NAME mymaster"))
        output = group.run(host, "".join(f"{cli} {change} || true\n" for change in changes))
        assert output.count("NOAUTH") == len(changes), output


def require_saved_quorum_commit(group):
    for host in group.hosts:
        lines = [line for line in group.run(host, FILES).splitlines() if line.startswith("quorum-commit ")]
        assert lines == ["quorum-commit yes"], lines


def install(group):
    [block] = group.tutorial.blocks("1. Install and join", 1)
    assert len(block.splitlines()) == 2, "at most six commands for a group on three hosts"
    first, second, third = group.hosts
    if not group.kind.quorum:
        block = f"{block.rstrip()} --quorum-commit=no\n"
    if group.kind.named:
        # As with keepalived: every host can bind every address.
        for host in group.all:
            setting = "echo 1 >/proc/sys/net/ipv4/ip_nonlocal_bind"
            run("ip", "netns", "exec", host.name, "sh", "-c", setting)
    # Any order is possible, and only the host that begins needs the name. A mistake there can be corrected.
    named = block.replace("tanist join", "tanist join --name mymaster" if group.kind.named else "tanist join")
    two_hosts = named.replace(f"={PASSWORD}", "=mistyped").replace(f" {third.address}", "")
    # A new node has often been tried out.
    two_hosts = two_hosts.replace("\n", "\n(unset REDISCLI_AUTH; redis-cli SET test 1)\n", 1).rstrip() + " --discard-data"
    expect("fewer than three hosts", group.run(second, two_hosts))
    join = block.splitlines()[1]
    expect("rejects the password", group.run(second, join, status=2))
    expect("waits for it", group.run(second, f"REDISCLI_AUTH=mistyped {join}"))
    refused(group, second, f"{join} --existing", "no group was found")
    # The primary's host has run alone, and joins after a replica.
    alone = "(unset REDISCLI_AUTH; redis-cli CONFIG SET maxmemory-samples 7)"
    expect(f"this host has the primary of {group.name}", group.run(first, block.replace(join, f"{alone}\n{join}")))
    expect("samples\n7", group.run(second, "redis-cli CONFIG GET maxmemory-samples"))
    expect("still forming" if group.kind.quorum else "OK", group.run(first, "redis-cli FLUSHALL || true"))
    output = group.run(third, block)
    expect("this host has a replica of 10.0.0.1:6379 and has its data", output)
    if group.kind.quorum:
        expect("quorum commit is on, with 3 of 3 nodes", output)
        require_saved_quorum_commit(group)
    [check] = group.tutorial.blocks("2. Check the group", 1)
    expect(check.splitlines()[-1], group.run(third, commands(check)))
    # The repetition changes nothing.
    group.run(first, join)
    group.run(third, join)
    assert group.primary()[0] is first, "the first of the list"
    require_protected_sentinels(group)


def turn_on_quorum_commit(group):
    if group.kind.quorum:
        with group.writing("turn on quorum commit"):
            switch = "tanist join 10.0.0.1 10.0.0.2 10.0.0.3 --quorum-commit"
            expect("quorum commit is on, with 3 of 3 nodes", group.run(group.primary()[1][0], switch))
        require_saved_quorum_commit(group)


def lose_a_host(group):
    """Without quorum commit, the clients may lose writes."""
    _, state = group.tutorial.blocks("3. Lose a host", 2)
    group.tutorial.blocks("4. Bring the host back", 1)
    first, second, _ = group.hosts

    def lose():
        first.connect(False)
        lookup = "redis-cli -p 26379 SENTINEL GET-MASTER-ADDR-BY-NAME mymaster"
        group.wait(second, f"{lookup} | grep -x '10.0.0.[23]'")
        expect(state.splitlines()[-1], group.run(second, commands(state), status=1))
        first.connect(True)
        group.status(second)

    if not group.kind.quorum:
        return lose()
    with group.writing("lose a host", second):
        lose()


def upgrade(group, previous):
    """Forms a group with the package of the previous release, and upgrades it."""
    page = Sections("operate/upgrades.md")
    [block] = page.blocks("Upgrade a group", 1)
    # chart_changes.py and test_docker_hosts.py run these sections.
    page.blocks("Upgrade containers", 1)
    page.blocks("With Docker", 1)
    page.require_complete()
    [join] = group.tutorial.blocks("1. Install and join", 1)
    for host in group.hosts:
        host.copy(previous)
    group.each(f"apt install ./{previous.name}\n{join.splitlines()[1]}")
    group.status()
    with group.writing("upgrade"):
        group.each(block)
    group.each("""[ "$(dpkg-query --show --showformat '${Version}' tanist)" = 0.4.0 ]""")
    assert group.status()["quorum"]


def change_hosts(group):
    [add] = group.page.blocks("Add a host", 1)
    [move] = group.page.blocks("Move the primary", 1)
    [healthy] = group.page.blocks("Check the health of a group", 1)
    leave, forget = group.page.blocks("Remove a host", 2)
    new, join = group.all[3], add.splitlines()[1]
    group.each(f"""
        redis-cli ACL SETUSER {USERS}
        redis-cli CONFIG SET appendonly yes maxmemory 100mb
        redis-cli CONFIG REWRITE
        redis-cli -p 26379 SENTINEL SET mymaster down-after-milliseconds 4000
    """)
    with group.writing("add a host"):
        expect("rejects the password", group.run(new, add.replace(join, f"TANIST_PASSWORD=wrong {join}"), status=2))
        refused(group, new, f"TANIST_PASSWORD=wrong {join}", "rejects the password")
        refused(group, new, f"{join} --name other", f"already form the group {group.name}")
        refused(group, new, f"{join} mistyped.invalid", "has no address")
        group.run(new, "unset REDISCLI_AUTH; redis-cli ACL SETUSER old on nopass")
        output = group.run(new, join)
        for text in ("copied users: app", "`ACL DELUSER old`", "the quorum of the sentinels is 3 now"):
            expect(text, output)
        group.run(new, "redis-cli ACL DELUSER old; redis-cli CONFIG REWRITE")
        group.hosts = list(group.all)
        group.status(new)
        group.run(new, healthy)
        group.run(new, "systemctl restart tanist-server tanist-sentinel")
        group.status(new)
    require_users_and_settings(group, new)

    second = group.all[1]
    with group.writing("move the primary, and remove its host"):
        for host in (new, second):
            group.run(new, move.replace(second.address, host.address))
            assert group.primary()[0] is host
        second.run("systemctl start tanist-proxy")
        expect("the proxy on this host has lost its sentinel", group.run(second, leave))
        second.run("systemctl stop tanist-proxy")
        group.hosts.remove(second)
        assert second.run("systemctl is-enabled tanist-server tanist-sentinel", status=1).split() == ["disabled"] * 2
        second.run("systemctl is-active tanist-server tanist-sentinel", status=3)
        for host in group.hosts:
            group.status(host)
    with group.writing("let that host come back, and remove one that is gone"):
        # It has the id of another sentinel, like a clone of that host.
        other_id = group.run(new, "redis-cli -p 26379 SENTINEL MYID").strip()
        second.run(f"sed -i 's/^sentinel myid .*/sentinel myid {other_id}/' /etc/tanist/sentinel.conf")
        expect("a new id", group.run(second, f"systemctl enable --now tanist-server\n{join}"))
        group.hosts.append(second)
        group.status(second)
        group.run(second, move)
        group.status(second)
        refused(group, second, forget, "still runs")
        new.run("systemctl disable --now tanist-server tanist-sentinel")
        group.hosts.remove(new)
        expect("tanist leave 10.0.0.4 ", group.run(second, "tanist status --sentinel 127.0.0.1:26379", status=1))
        group.run(second, forget)
        for host in group.hosts:
            group.status(host)


def change_password(group):
    both, use, remove = group.page.blocks("Change the password", 3)
    with group.writing("change the password"):
        group.each(both)
        group.each(use)
        addresses = " ".join(host.address for host in group.hosts)
        group.run(group.primary()[0], f"REDISCLI_AUTH=new-secret tanist join {addresses}; redis-cli PING")
        primary = group.primary()[0]
        refused(group, primary, f"TANIST_PASSWORD=mistyped tanist join {primary.address}", "is not its password")
        # The clients of this test still have the old one until here.
    group.each(remove)
    group.password = "new-secret"
    with group.writing("restart with the new password"):
        for host in group.hosts:
            group.run(host, "tanist step-down; systemctl restart tanist-server tanist-sentinel")
            group.status(host)
    expect("WRONGPASS", group.run(group.hosts[0], f"redis-cli -p 26379 AUTH {PASSWORD} || true"))
    require_protected_sentinels(group)


def back_up_and_restore(group):
    backups = Sections("operate/restore-files.md")
    assert backups.blocks("Restore the files of a node", 1) == [group.profile]
    [backup] = backups.blocks("Copy the data of a node", 1)
    [restore] = backups.blocks("Restore", 1)
    backups.require_complete()
    for role in ("primary", "replica"):
        primary, replicas = group.primary()
        restored = primary if role == "primary" else replicas[0]
        has_value = f'[ "$(redis-cli GET kept)" = {role} ]'
        group.run(primary, f"redis-cli SET kept {role}")
        group.wait(restored, has_value)
        group.run(restored, backup)
        group.run(primary, "redis-cli SET kept later")
        group.run(restored, restore)
        for host in group.hosts:
            group.wait(host, has_value)
        assert group.primary()[0] is restored, f"the restored {role} was not elected"


def encrypt(group):
    """Follows the four steps for a running group."""
    [first_step] = Sections("operate/security.md").blocks("Encrypt a running group", 1)
    primary, replicas = group.primary()
    group.run(primary, "redis-cli SET kept encrypted; redis-cli WAIT 2 0")
    for host in (primary, *replicas):
        group.run(host, group.tls_setup.splitlines()[0] + "\n" + first_step)
    lines = "port 0\\ntls-port 26379\\ntls-replication yes\\n" + "\\n".join(
        line for line in group.tls_setup.splitlines() if line.startswith("tls-") and "-file " in line
    )
    group.each(f"""
        systemctl stop tanist-sentinel
        sed -i 's|^port 26379|{lines}|' /etc/tanist/sentinel.conf
        systemctl start tanist-sentinel
    """)
    group.use_tls()
    group.each("redis-cli CONFIG SET port 0; redis-cli CONFIG REWRITE")
    group.status()
    with group.writing("switch over to encrypted connections"):
        group.run(primary, "tanist failover --sentinel 127.0.0.1:26379")
        expect("encrypted", group.run(group.primary()[0], "redis-cli GET kept"))


def renew_certificates(group):
    def expiry(host):
        return group.run(host, "redis-cli INFO tls | grep server_cert_serial")

    before = [expiry(host) for host in group.hosts]
    group.issue(days=60)
    with group.writing("renew the certificates"):
        group.each(group.tls_setup.splitlines()[0] + "\nredis-cli CONFIG SET tls-cert-file /etc/tanist/node.crt")
        assert all(expiry(host) != old for host, old in zip(group.hosts, before))
        group.run(group.hosts[0], "tanist failover --sentinel 127.0.0.1:26379")
        group.status()


def join_without_primary(group, add):
    """A host joins between the failure of the primary and the failover."""
    primary, replicas = group.primary()
    new = group.all[3]
    sentinel = "redis-cli -p 26379 SENTINEL"
    group.each(f"{sentinel} SET mymaster quorum 9")
    primary.run("systemctl stop tanist-sentinel; systemctl kill --signal KILL tanist-server; systemctl stop tanist-server")
    expect("waits for it", group.run(new, add))
    # A member gets nothing from another replica.
    group.run(replicas[0], "redis-cli ACL SETUSER outdated")
    expect("keeps its users", group.run(replicas[1], add.splitlines()[1]))
    assert "outdated" not in group.run(replicas[1], "redis-cli ACL USERS")
    group.run(replicas[0], "redis-cli ACL DELUSER outdated")
    for host in (*replicas, new):
        group.run(host, f"{sentinel} SET mymaster quorum 2")
    group.wait(new, "redis-cli INFO replication | grep master_link_status:up")
    primary.run("systemctl start tanist-server tanist-sentinel")
    group.hosts.append(new)
    group.each(f"{sentinel} SET mymaster quorum 3")
    group.status(new)


def join_after_running_alone(group, add):
    """The new host has a group of the same name, in a later epoch, and is listed with its second address."""
    installation, join = add.splitlines()
    primary, _ = group.primary()
    new = group.all[4]
    group.run(new, f"{installation}\nchown root /etc/tanist /etc/tanist/sentinel.conf; chmod 644 /etc/tanist/sentinel.conf")
    refused_to_save = group.run(new, f"tanist join {new.address}", status=2)
    expect("nothing was changed", refused_to_save)
    new.run("systemctl is-enabled tanist-sentinel", status=1)
    group.run(new, f"chown -R tanist /etc/tanist; tanist join {new.address}")
    # A node without replicas is elected only if it returns from a restart just in time for the fence of its sentinel.
    group.run(new, "redis-cli TANIST FENCE mymaster 1 $(redis-cli -p 26379 SENTINEL MYID) 0")
    group.wait(new, "grep 'config-epoch .* [1-9]' /etc/tanist/sentinel.conf")
    new.address = "10.0.0.15"
    run("ip", "-n", new.name, "address", "add", f"{new.address}/24", "dev", "eth0")
    group.run(new, "redis-cli -p 26379 SENTINEL MONITOR trial 10.0.0.5 6379 2")
    with group.writing("add a host that has run alone"):
        expect("former group trial", group.run(new, f"{join} {new.address}"))
        group.hosts.append(new)
        group.status(new)
    assert group.primary()[0] is primary


def late_hosts(group):
    """Installs a group on three of five hosts, and adds the others in unusual situations."""
    install(group)
    [add] = group.page.blocks("Add a host", 1)
    join_without_primary(group, add)
    join_after_running_alone(group, add)


def keep_two_nodes(group):
    [block] = group.page.blocks("Keep only two data nodes", 1)
    healthy = "tanist status --sentinel 127.0.0.1:26379 --wait 60"
    first, second, third, _ = group.all
    with group.writing("keep two data nodes"):
        group.run(third, block)
        group.run(third, healthy)
    if group.kind.quorum:
        group.run(second, "tanist step-down")
        group.run(third, healthy)
        with group.writing("lose one of two data nodes", third):
            first.connect(False)
            group.wait(third, "tanist status --sentinel 127.0.0.1:26379 | grep 'only one copy is left'")
            first.connect(True)
            group.run(third, healthy)


def maintenance(group):
    """Installs a group on three of the four hosts, and runs all procedures on it."""
    steps = [install, turn_on_quorum_commit, lose_a_host, change_hosts, change_password, back_up_and_restore]
    for step in [*steps, renew_certificates if group.kind.tls else encrypt]:
        start = time.monotonic()
        step(group)
        print(f"{step.__name__}: {time.monotonic() - start:.0f} s", flush=True)
    assert bool(group.status()["quorum"]) == group.kind.quorum
    keep_two_nodes(group)
    group.page.require_complete()
    # test_units.py runs that section.
    group.tutorial.blocks("5. Back up", 1)
    group.tutorial.require_complete()


def start_valkey(group):
    """Starts a group of Debian's Valkey packages, whose sentinels have no password."""
    first = group.hosts[0]
    for host in group.hosts:
        host.run("apt-get install --yes --no-install-recommends valkey-server valkey-sentinel")
        node = f"bind * -::*\nrequirepass {PASSWORD}\nmasterauth {PASSWORD}\nrepl-diskless-sync-delay 0\n"
        node += "appendonly yes\nmaxmemory 100mb\nuser " + USERS.replace("'", "") + "\n"
        node += f"replicaof {first.address} 6379\n" if host is not first else ""
        sentinel = f"sentinel monitor {group.name} {first.address} 6379 2\nsentinel auth-pass {group.name} {PASSWORD}\n"
        sentinel += f"sentinel down-after-milliseconds {group.name} 4000\n"
        host.run("systemctl stop valkey-server valkey-sentinel; sed -i '/mymaster/d' /etc/valkey/sentinel.conf")
        for file, text, port in (("valkey", node, 6379), ("sentinel", sentinel, 26379)):
            if group.kind.tls:
                files = [line.replace("tanist", "valkey") for line in group.tls_setup.splitlines() if "-file " in line]
                text += "\n".join(["port 0", f"tls-port {port}", "tls-replication yes", *files, ""])
            host.append(f"etc/valkey/{file}.conf", text)
        host.run("install -o valkey -m 600 node.crt node.key ca.crt /etc/valkey; systemctl start valkey-server valkey-sentinel")


def replace_valkey(group):
    start_valkey(group)
    replace, move = Sections("start/from-redis.md").blocks("Replace a group with sentinels", 2)
    primary, replicas = group.primary()
    with group.writing("from Valkey"):
        for host in replicas:
            expect("copied users: app", group.run(host, replace))
            group.status(host)
            if host is replicas[0]:
                refused(group, host, f"{replace.splitlines()[-1]} --quorum-commit", "is Redis or Valkey")
                # Valkey's sentinels have no command that removes one member.
                group.run(host, "tanist leave\nsystemctl enable --now tanist-server\n" + replace.splitlines()[-1])
                group.status(host)
        group.run(replicas[0], move)
        group.status(replicas[0])
        group.run(primary, replace)
        group.status(primary)
    for host in group.hosts:
        require_users_and_settings(group, host)
    require_protected_sentinels(group)
    turn_on_quorum_commit(group)
    assert bool(group.status()["quorum"]) == group.kind.quorum
