# shellcheck shell=bash
# The tools that test deploy/monitoring. Sourced by scripts/deps.

install_monitoring() {
  [ ! -e "$tree/done-prometheus" ] || return 0
  detect_arch
  say "unpacking prometheus and promtool from $suite"
  unpack prometheus promtool
  wrap usr/bin/prometheus
  wrap usr/bin/promtool
  "$tree/prometheus" --version >/dev/null || die 'prometheus does not start'
  "$tree/promtool" --version >/dev/null || die 'promtool does not start'
  touch "$tree/done-prometheus"
}
