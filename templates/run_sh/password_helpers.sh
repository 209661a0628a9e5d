# ------------------------------------------------------------------ a password for sudo and for ssh
# These functions run in a POSIX shell of their own. collect and recover use them too.

# sudo_with_password COMMAND...
# Runs on a host. The first line of standard input is the password, and the command gets the rest.
sudo_with_password() {
  set +a +x
  unset password
  IFS= read -r password
  if [ "$(id -u)" = 0 ]; then
    exec "$@"
  fi
  if sudo -n bash -c true </dev/null 2>/dev/null; then
    exec sudo -n "$@"
  fi
  # sudo would take the lines after a wrong password for more attempts, which can lock the account.
  if ! printf '%s\n' "$password" | sudo -S -p '' bash -c true; then
    echo 'sudo: the password is wrong, or this user may not run bash [password-rejected]' >&2
    exit 1
  fi
  # A PAM module can admit the user without reading the password. The command must never get it.
  {
    printf '%s\n\n' "$password"
    cat
  } | sudo -k -S -p '' bash -c 'while IFS= read -r && [[ $REPLY ]]; do :; done; exec "$@"' sh "$@"
}

# answer_ssh_prompt PROMPT
# ssh runs this as SSH_ASKPASS. It also asks for passphrases and one-time codes, which get nothing.
answer_ssh_prompt() {
  case $1 in
    *[Pp]assword:* | *'Password for '*) printenv ETCD_RENUMBER_ASKPASS_ANSWER ;;
    *) return 1 ;;
  esac
}
