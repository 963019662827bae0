# shellcheck shell=bash
# The RTSP server that stands in for a camera in the test of the manual. Sourced by scripts/deps.

install_doctest() {
  install_gst
  [ ! -e "$tree/done-rtsp" ] || return 0
  detect_arch
  say "unpacking gst-rtsp-server from $suite"
  unpack gir1.2-gst-rtsp-server-1.0
  chroot "$root" /usr/bin/python3 -c 'import gi; gi.require_version("GstRtspServer", "1.0")' || die 'Python does not find gst-rtsp-server'
  touch "$tree/done-rtsp"
}
