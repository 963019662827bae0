# shellcheck shell=bash
# The tools that check the output of make dist. Sourced by scripts/deps.

install_dist() {
  detect_arch
  install_debian12
  [ ! -e "$tree/done-image-tools" ] || return 0
  say "unpacking skopeo and umoci from $suite"
  unpack skopeo umoci
  wrap usr/bin/skopeo
  wrap usr/bin/umoci
  touch "$tree/done-image-tools"
}

# The package tests boot copies of a minimal Debian 12. They use its own systemd-nspawn,
# because installing that package on this system could upgrade systemd.
install_debian12() {
  local system=$tools/debian12
  [ ! -e "$system" ] || return 0
  [ "$(id -u)" = 0 ] || die 'debootstrap needs root: run scripts/deps dist as root'
  require_commands dist debootstrap
  say 'installing a minimal Debian 12'
  rm -rf --one-file-system "$system.new"
  # In a mount namespace, an interrupted run leaves nothing mounted.
  PATH=$PATH:/usr/sbin unshare --mount debootstrap --variant=minbase --include=systemd,dbus,systemd-container,rpm \
    bookworm "$system.new" ${SLUICE_MIRROR:+"$SLUICE_MIRROR"} >/dev/null
  rm -f "$system.new"/var/cache/apt/archives/*.deb
  cat >"$tree/systemd-nspawn" <<WRAP
#!/bin/sh
root=\$(dirname "\$(readlink -f "\$0")")/../debian12
lib=\$root/usr/lib/$triplet
exec "\$lib/${loader##*/}" --library-path "\$lib:\$lib/systemd" "\$root/usr/bin/systemd-nspawn" "\$@"
WRAP
  chmod +x "$tree/systemd-nspawn"
  mv "$system.new" "$system"
}
