# shellcheck shell=bash
# Hooks that run for every driver, because a recovery or a move of the members alone does not know
# which product the cluster has. runbook.sh calls all other hooks by name.

declare -A REGISTERED_HOOKS=()

# register_hook HOOK FUNCTION
register_hook() {
  REGISTERED_HOOKS[$1]+=" $2"
}

# run_hooks HOOK
run_hooks() {
  local hook

  for hook in ${REGISTERED_HOOKS[$1]}; do
    "$hook"
  done
}
