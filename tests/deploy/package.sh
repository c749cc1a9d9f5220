#!/bin/sh
# Installs, upgrades, removes and purges the Debian package in a new, minimal Debian system.
#
# Usage: package.sh FILE.deb    # as root; needs mmdebstrap
set -eu

mmdebstrap --quiet --variant=essential --include=systemd \
    --customize-hook="copy-in $1 /" --customize-hook='chroot "$1" sh -eu' bookworm /dev/null <<'EOF'
fail() { echo "$1" >&2; exit 1; }
is() { [ "$2" = "$3" ] || fail "$1: $2 instead of $3"; }

dpkg --install /tanist_*.deb
tanist-server --version
is "owner of the configuration" "$(stat -c %U:%a /etc/tanist/tanist.conf)" tanist:640
is "the server" "$(systemctl is-enabled tanist-server)" enabled
is "the sentinel" "$(systemctl is-enabled tanist-sentinel || true)" disabled
is "the backup" "$(systemctl is-enabled tanist-backup || true)" disabled
is "owner of the backup's settings" "$(stat -c %U:%a /etc/default/tanist-backup)" root:600
tanist check /etc/tanist/tanist.conf || fail "the default configuration is refused"
for file in man/man1/tanist.1.gz man/man1/tanist-server.1.gz bash-completion/completions/tanist doc/tanist/docs/start/install.md \
    tanist/prometheus/alerts.yml tanist/grafana/tanist.json; do
    [ -s "/usr/share/$file" ] || fail "$file is not installed"
done

echo "maxmemory 1gb" >>/etc/tanist/tanist.conf
echo ARCHIVE=/srv/archive >>/etc/default/tanist-backup
echo data >/var/lib/tanist/dump.rdb
kept() {
    is "configuration after $1" "$(tail -n 1 /etc/tanist/tanist.conf)" "maxmemory 1gb"
    is "settings of the backup after $1" "$(tail -n 1 /etc/default/tanist-backup)" ARCHIVE=/srv/archive
    is "data after $1" "$(cat /var/lib/tanist/dump.rdb)" data
}
dpkg --install /tanist_*.deb
kept upgrade
dpkg --remove tanist
kept removal
dpkg --install /tanist_*.deb
kept "new installation"

dpkg --purge tanist
[ ! -e /etc/tanist ] || fail "purge keeps the configuration"
is "data after purge" "$(cat /var/lib/tanist/dump.rdb)" data
left=$(find / -xdev -name '*tanist*' -not -name '*.deb' -not -path '/proc/*' -not -path '/var/lib/tanist*')
is "left after purge" "$left" ""
echo "1 passed, 0 failed"
EOF
