# shellcheck shell=bash
# The programs that test the completion scripts and the man page. Sourced by scripts/deps.

install_shells() (
  # shellcheck disable=SC2317 # called by require_commands
  package_of() { echo "$1"; } # each package is named after its command
  require_commands shells zsh fish mandoc
)
