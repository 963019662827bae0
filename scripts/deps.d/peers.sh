# shellcheck shell=bash
# The server that make bench compares with. Sourced by scripts/deps.

install_mediamtx() {
  [ ! -e "$tools/bin/mediamtx" ] || return 0
  have micromamba || die 'micromamba is missing: MediaMTX comes from conda-forge. See https://mamba.readthedocs.io'
  say 'installing MediaMTX'
  micromamba create --quiet --yes --prefix "$tools/mediamtx" --override-channels --channel conda-forge mediamtx >/dev/null
  mkdir -p "$tools/bin"
  ln -sf ../mediamtx/bin/mediamtx "$tools/bin/mediamtx"
}
