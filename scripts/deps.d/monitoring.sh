# shellcheck shell=bash
# The tools that test deploy/monitoring and the Compose files. Sourced by scripts/deps.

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

# docker-compose config resolves .env and env_file as a deployment does, and needs no engine.
install_docker_compose() {
  [ ! -e "$tree/done-docker-compose" ] || return 0
  detect_arch
  say "unpacking docker-compose from $suite"
  unpack docker-compose
  wrap usr/libexec/docker/cli-plugins/docker-compose
  "$tree/docker-compose" version >/dev/null || die 'docker-compose does not start'
  touch "$tree/done-docker-compose"
}
