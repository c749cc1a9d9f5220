"""Installs the systemd units again beside units of the administrator, and runs the proxy's and the backup's."""

from tests.lab.pages import Sections

from .hosts import MARKS, boot

pytestmark = MARKS
UNITS = "usr/lib/systemd/system"
# Shell functions for all scripts.
CHECKS = r"""
is() { [ "$2" = "$3" ] || { echo "$1: '$2' instead of '$3'"; exit 1; }; }
show() { systemctl show --value --property "$2" "$1"; }
user() { stat -c %U "/proc/$(show "$1" MainPID)"; }
replies() {
    for _ in $(seq 600); do [ "$(redis-cli -p "$1" PING 2>&1)" != PONG ] || return 0; sleep 0.1; done
    journalctl --lines 30 --no-pager
    exit 1
}
"""
# A job that has nothing to do with the units of nodes, apart from its name. It replaces the package's unit of that name.
BACKUP = r"""
printf '[Service]\nType=oneshot\nExecStart=/usr/bin/redis-cli SET backup done\n' >/etc/systemd/system/tanist-backup.service
printf '[Install]\nWantedBy=multi-user.target\n' >>/etc/systemd/system/tanist-backup.service
systemctl daemon-reload
"""
BACKUP_WORKS = """
systemctl start tanist-backup
is backup "$(redis-cli GET backup)" done
"""


def test_debian_package(site, package):
    [host] = boot(site, 1)
    host.copy(package)
    host.run(f"dpkg --install {package.name}\n" + BACKUP)
    # A changed copy of a unit, and a copy under another name with the drop-in that the manual names.
    host.run(CHECKS + f"""
        cd /etc/systemd/system
        cp /{UNITS}/tanist-server.service .
        sed -e 's/--daemonize no/& --port 6381 --dbfilename own.rdb/' -e /RuntimeDirectory/d tanist-server.service >tanist-own.service
        mkdir tanist-own.service.d
        cp /{UNITS}/tanist-server.service.d/common.conf tanist-own.service.d
        systemctl daemon-reload
        systemctl start tanist-own tanist-sentinel
        systemctl enable tanist-backup
        redis-cli SET kept 1
    """)
    host.run(CHECKS + f"""
        before=$(show tanist-server MainPID)
        dpkg --install {package.name}
        [ "$(show tanist-server MainPID)" != "$before" ]
        is data "$(redis-cli GET kept)" 1
        systemctl restart tanist-own
        for unit in tanist-server tanist-sentinel tanist-own; do
            is "user of $unit" "$(user $unit)" tanist
        done
        for unit in tanist-server tanist-sentinel tanist-own tanist-server@x tanist-sentinel@x; do
            is "settings of $unit" "$(show $unit Type) $(show $unit NoExecPaths)" "notify /"
        done
        is "the proxy" "$(systemctl is-active tanist-proxy)" inactive
        {BACKUP_WORKS}
    """)
    [start_proxy] = Sections("start/install.md").blocks("The proxy", 1)
    host.run(CHECKS + f"""
        redis-cli -p 26379 ACL SETUSER default resetpass '>se cret'
        echo 'TANIST_SENTINEL_PASSWORD="se cret"' >>/etc/default/tanist-proxy
        is "mode of the settings" "$(stat -c %a /etc/default/tanist-proxy)" 600
        {start_proxy}
        replies 6380
        is "through the proxy" "$(redis-cli -p 6380 GET kept)" 1
        is "user of the proxy" "$(user tanist-proxy)" tanist
        is "from outside" "$(redis-cli -h {host.address} -p 6380 PING 2>/dev/null || echo refused)" refused
        systemctl kill --signal KILL tanist-proxy
        replies 6380
        systemd-analyze verify /{UNITS}/tanist-*.service

        dpkg --purge tanist
        for unit in tanist-server tanist-sentinel tanist-proxy; do
            is "$unit after the purge" "$(systemctl is-active $unit)" inactive
        done
        is "own unit after the purge" "$(systemctl is-active tanist-own) $(systemctl is-enabled tanist-backup)" "active enabled"
        [ ! -L /etc/systemd/system/multi-user.target.wants/tanist-proxy.service ]
    """)


def test_release_archive(site, release_archive):
    [host] = boot(site, 1)
    host.copy(release_archive)
    host.run(Sections("start/install.md").blocks("Other Linux systems", 1)[0] + BACKUP)
    host.run(CHECKS + BACKUP_WORKS)
    [start_backup] = Sections("start/three-hosts.md").blocks("5. Back up", 1)
    host.run(CHECKS + f"""
        rm /etc/systemd/system/tanist-backup.service
        systemctl daemon-reload
        {start_backup}
        for _ in $(seq 600); do tanist backup list /var/backups/tanist >/dev/null 2>&1 && break; sleep 0.1; done
        is "user of the backup" "$(user tanist-backup)" tanist
        systemctl stop tanist-backup
        is "end of the backup" "$(show tanist-backup Result) $(show tanist-backup NRestarts)" "success 0"
        redis-cli DEL backup
        tanist restore /var/backups/tanist --yes
        is "restored key" "$(redis-cli GET backup)" done
    """)
    # This architecture needs /lib64, so the units get the name of a directory that is missing instead.
    host.run(CHECKS + f"""
        sed -i s/lib64/lib99/g /{UNITS}/tanist-*.service /{UNITS}/tanist-*.d/*.conf
        systemctl daemon-reload
        systemctl restart tanist-server tanist-sentinel tanist-proxy
        for port in 6379 26379 6380; do replies $port; done
    """)
