#!/bin/sh
# Creates the service's user and group, which the package's files need.
set -e

getent group sluice >/dev/null || groupadd --system sluice
getent passwd sluice >/dev/null ||
  useradd --system --gid sluice --no-create-home --home-dir /var/lib/sluice --shell /usr/sbin/nologin --comment 'Sluice media gateway' sluice
