#!/bin/sh
# Stops and disables the service when the package is removed: dpkg then passes "remove", and rpm 0.
set -e

case $1 in
  remove | 0)
    if [ -d /run/systemd/system ]; then systemctl stop sluice.service || true; fi
    if command -v systemctl >/dev/null; then systemctl --no-reload disable sluice.service || true; fi
    ;;
esac
