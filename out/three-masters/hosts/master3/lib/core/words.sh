# shellcheck shell=bash
# Lists of words, and lines of them.

# contains_word WORD [LIST...]
contains_word() {
  local wanted=$1
  local word

  for word in "${@:2}"; do
    if [[ $word == "$wanted" ]]; then
      return 0
    fi
  done
  return 1
}

# without_lines [LINE...]
# Copies standard input, except for these lines.
without_lines() {
  grep -vxF -f <(printf '%s\n' "$@") || (($? == 1))
}

# quote_words WORD...
# Prints the words as one would type them.
quote_words() {
  # Matches a word that needs no quotes, such as --name=master1.
  local plain_word='^[A-Za-z0-9_@%+=:,./-]+$'
  local quote="'" escaped_quote="'\\''"
  local word
  local -a quoted=()

  for word in "$@"; do
    if [[ ! $word =~ $plain_word ]]; then
      word=$quote${word//$quote/$escaped_quote}$quote
    fi
    quoted+=("$word")
  done
  printf '%s\n' "${quoted[*]}"
}

# for_each_line FUNCTION
# Calls the function with the words of each line of standard input, up to 32 times at once.
for_each_line() {
  local function=$1
  local count=0
  local -a words

  while read -ra words; do
    if ((${#words[@]} > 0)); then
      "$function" "${words[@]}" </dev/null 9>&- &
      count=$((count + 1))
    fi
    if ((count % 32 == 0)); then
      wait
    fi
  done
  wait
}
