# For BASH_ENV: appends to the file RUN_LINES the place of each line that has run a command.
# `execute` prints each command through `note`, so this printf can look up its callers.
if [[ -n ${RUN_LINES-} ]]; then
  printf() {
    if [[ ${FUNCNAME[2]-}:${FUNCNAME[3]-} == note:execute && ${2-} == '    # '* ]]; then
      builtin printf '%s:%s\n' "${BASH_SOURCE[5]-}" "${BASH_LINENO[4]}" >>"$RUN_LINES"
    fi
    # shellcheck disable=SC2059 # The caller gives the format.
    builtin printf "$@"
  }
fi
