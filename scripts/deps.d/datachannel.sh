# shellcheck shell=bash
# libdatachannel, the WebRTC library of OBS, with its binding for Node.js. Sourced by scripts/deps.

datachannel_package=node-datachannel@0.33.7

install_datachannel() {
  local prefix=$tools/datachannel
  [ "$(cat "$prefix/installed" 2>/dev/null)" != "$datachannel_package" ] || return 0
  require_node
  say "installing $datachannel_package"
  mkdir -p "$prefix"
  npm install --prefix "$prefix" --ignore-scripts --no-audit --no-fund "$datachannel_package" >/dev/null
  NODE_PATH=$prefix/node_modules node -e 'require("node-datachannel").cleanup()' || die 'node-datachannel does not load'
  echo "$datachannel_package" >"$prefix/installed"
}
