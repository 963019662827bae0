# shellcheck shell=bash
# The tools of make test-platforms and make workflows. Sourced by scripts/deps.

platform_packages=(wine wine64 qemu-user caddy webkit2gtk-driver gstreamer1.0-{libav,plugins-bad,plugins-good} xvfb pulseaudio fonts-dejavu-core)

# Go needs a newer Wine than that of Debian 12. Wine and WebKit do not run from unpacked packages, so
# the tests run them under chroot in a Debian 13 of their own (2 GB).
install_platforms() {
  local system=$tools/debian13
  [ ! -e "$system" ] || return 0
  [ "$(id -u)" = 0 ] || die 'debootstrap needs root: run scripts/deps platforms as root'
  require_commands platforms debootstrap
  say "installing a Debian 13 with ${platform_packages[*]}"
  rm -rf --one-file-system "$system.new"
  # In these namespaces, an interrupted run leaves nothing mounted or running.
  PATH=$PATH:/usr/sbin unshare --mount debootstrap --variant=minbase trixie "$system.new" ${SLUICE_MIRROR:+"$SLUICE_MIRROR"} >/dev/null
  # shellcheck disable=SC2016
  DEBIAN_FRONTEND=noninteractive PATH=$PATH:/usr/sbin unshare --mount --pid --fork sh -c 'mount -t proc proc "$1/proc" && exec chroot "$@"' sh "$system.new" \
    apt-get install -y -qq --no-install-recommends "${platform_packages[@]}" >/dev/null
  rm -f "$system.new"/var/cache/apt/archives/*.deb
  mv "$system.new" "$system"
}

install_actionlint() {
  [ ! -e "$tools/actionlint/bin/actionlint" ] || return 0
  have micromamba || die 'micromamba is missing: actionlint comes from conda-forge. See https://mamba.readthedocs.io'
  say 'installing actionlint'
  micromamba create --quiet --yes --prefix "$tools/actionlint" --override-channels --channel conda-forge actionlint shellcheck >/dev/null
}
