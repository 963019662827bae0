#!/bin/sh
# dpkg passes "configure" and the previous version, if any. rpm passes the number of installed versions.
set -e

tokens=/etc/sluice/tokens

# create_key writes a key with every grant. The file appears only when it is complete.
create_key() (
  umask 077
  key=$(od -An -N24 -tx1 /dev/urandom | tr -d ' \n')
  [ "${#key}" = 48 ]
  echo "$key * all" >"$tokens.new"
  chown root:sluice "$tokens.new"
  chmod 640 "$tokens.new"
  mv "$tokens.new" "$tokens"
)

# restart_if_running waits for the node, so that a cluster can be upgraded one node at a time.
# The wait is limited because a node without a quorum never becomes ready.
restart_if_running() {
  control=systemctl
  ! command -v deb-systemd-invoke >/dev/null || control=deb-systemd-invoke # obeys policy-rc.d
  timeout 600 "$control" try-restart sluice.service ||
    echo 'sluice: the node is not ready after the upgrade; see "journalctl -u sluice"' >&2
}

case "$1:${2-}" in
  configure: | 1:) action=install ;;
  configure:* | [0-9]*) action=upgrade ;;
  *) exit 0 ;;
esac

[ -e /var/lib/sluice ] || install -d -m 700 -o sluice -g sluice /var/lib/sluice

# The service is not started: a cluster node needs its settings before its first start.
# An upgrade does not bring back a key file that the operator has deleted.
if [ "$action" = install ]; then
  [ -e "$tokens" ] || [ -L "$tokens" ] || create_key
  echo "Sluice's settings are in /etc/sluice/sluice.env, and its keys in $tokens."
  echo 'To start it: systemctl enable --now sluice'
fi
if [ -s /etc/systemd/system/sluice.service ]; then
  echo "sluice: /etc/systemd/system/sluice.service overrides the package's unit; remove it to run /usr/bin/sluice" >&2
fi

if [ -d /run/systemd/system ]; then
  systemctl daemon-reload || true
  [ "$action" = install ] || restart_if_running
fi
