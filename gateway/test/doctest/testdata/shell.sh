# shellcheck shell=bash
# shell.sh foreground|background SCRIPT runs a script on a test machine, inside new mount
# and UTS namespaces. A foreground script stops at its first error, and saves its
# variables and functions for later scripts, as if they were typed into one shell.
mount --bind "$MACHINE_ETC" /etc && hostname "$MACHINE_NAME" || exit

_initial=$(compgen -v)
_save() {
  local _name
  for _name in $(compgen -v); do
    [[ $'\n'$_initial$'\n' == *$'\n'$_name$'\n'* || $_name =~ ^(_|BASH|FUNCNAME$|PIPESTATUS$|COMP) ]] || declare -p "$_name"
  done
  declare -f
}
# shellcheck source=/dev/null
[ ! -e "$MACHINE_STATE" ] || . "$MACHINE_STATE"

# With a trap, bash exits only after its running command has.
trap 'exit 143' TERM
if [ "$1" = foreground ]; then
  set -e -o pipefail
  trap '_save >"$MACHINE_STATE.new" && mv "$MACHINE_STATE.new" "$MACHINE_STATE"' EXIT
fi
eval "$2"
