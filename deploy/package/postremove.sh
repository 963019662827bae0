#!/bin/sh
# A purge, which only dpkg has, deletes the keys. Recordings and the registry cannot be
# recreated, so they stay, and so does the user that owns them.
set -e

if [ "$1" = purge ]; then
  rm -f /etc/sluice/tokens
  rmdir /etc/sluice /var/lib/sluice 2>/dev/null || true
  [ ! -d /var/lib/sluice ] || echo 'sluice: the data in /var/lib/sluice is kept'
fi
if [ -d /run/systemd/system ]; then systemctl daemon-reload || true; fi
