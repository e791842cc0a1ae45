# Completes quorate's commands and flags in bash. It reads them from --help, so it always matches the program.
# shellcheck shell=bash
_quorate() {
  local current=${COMP_WORDS[COMP_CWORD]} command=("$1") help word words
  help=$("$1" --help 2>/dev/null) || return
  for word in "${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
    [[ $word == [a-z]* && $help == *$'\n  '"$word "* ]] || continue
    command+=("$word")
    help=$("${command[@]}" --help 2>/dev/null)
  done
  if [[ $current == -* ]]; then
    words=$(grep -E '^  -' <<<"$help" | grep -oE '(^  |,)--[a-z-]+' | tr -d ' ,')
  else
    words=$(sed -n '/^Subcommands:/,$s/^  \([a-z][a-z-]*\) .*/\1/p' <<<"$help")
  fi
  mapfile -t COMPREPLY < <(compgen -W "$words" -- "$current")
}
complete -o default -F _quorate quorate
