#compdef sluice
# zsh completion for sluice. The program itself lists the candidates.

_sluice() {
  local -a lines candidates
  local line program=${${(Q)words[1]}/#\~\//$HOME/}
  lines=("${(@f)$($program __complete "${(@Q)words[2,CURRENT-1]}" "${(Q)PREFIX}" 2>/dev/null)}")
  case $lines[1] in
    files) compset -P 1 '--*='; _files ;;
    directories) compset -P 1 '--*='; _files -/ ;;
    *)
      for line in "${(@)lines[2,-1]}"; do
        candidates+=("${${line//:/\\:}/$'\t'/:}")
      done
      _describe sluice candidates
      ;;
  esac
}

# The file works both in $fpath and with source.
if [[ $funcstack[1] == _sluice ]]; then
  _sluice "$@"
else
  compdef _sluice sluice
fi
