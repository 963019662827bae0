# bash completion for sluice. The program itself lists the candidates.

_sluice() {
  local line=${COMP_LINE:0:COMP_POINT} program=${1/#\~\//$HOME/} words kind candidate
  # COMP_WORDS is also split at = and :, so the line is split again.
  # shellcheck disable=SC2162 # a backslash escapes a space
  read -a words <<<"$line"
  [[ $line != *[^\\][[:space:]] ]] || words+=('')
  # Readline replaces only $2, the text after the last = or :.
  local kept=${words[${#words[@]} - 1]%"$2"}
  COMPREPLY=()
  {
    read -r kind
    while IFS=$'\t' read -r candidate _; do COMPREPLY+=("${candidate#"$kept"}"); done
  } < <("$program" __complete "${words[@]:1}" 2>/dev/null)
  # bash 3, which macOS ships, has no compopt and always falls back to files.
  case $kind in
    words) compopt +o default 2>/dev/null ;;
    directories) compopt +o default -o dirnames 2>/dev/null ;;
  esac
  return 0
}

complete -o default -F _sluice sluice
