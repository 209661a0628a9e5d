# shellcheck shell=bash
# The parts of the awk programs that find addresses in objects and files.
#
# collect.sh contains this file and search.sh too, so both use only core/spans.sh of the library.

# Reads JSON with one value per line, as kubectl and the API print it.
# shellcheck disable=SC2016 # This is awk.
readonly AWK_JSON='
  # Sets depth. If the line has a plain value, it returns 1 and sets key and value. The value is
  # still JSON, so a string has its quotes.
  function read_json_line() {
    match($0, /^ */)
    value = substr($0, RLENGTH + 1)
    if (value ~ /^[]}]/) {
      depth--
      return 0
    }
    # Matches the key in: "name": "master1",
    if (!is_array[depth] && match(value, /^"([^"\\]|\\.)*": /)) {
      key = substr(value, 2, RLENGTH - 4)
      value = substr(value, RLENGTH + 1)
    } else {
      key = item_count[depth]++
    }
    keys[depth] = key
    if (value == "{" || value == "[") {
      is_array[++depth] = value == "["
      item_count[depth] = 0
      return 0
    }
    sub(/,$/, "", value)
    return 1
  }

  # Returns the JSON pointer of the current value, from this depth on. Example: /spec/externalIPs/0
  function pointer_from(level,  part, result) {
    for (; level <= depth; level++) {
      part = keys[level]
      gsub(/~/, "~0", part)
      gsub(/\//, "~1", part)
      result = result "/" part
    }
    return result
  }

  function unquoted(json) { return json ~ /^"/ ? substr(json, 2, length(json) - 2) : json }
'

# Reads reference-rules.txt from the variable rules_file.
readonly AWK_RULES='
  BEGIN {
    OFS = "\t"
    while ((getline rule_line < rules_file) > 0) {
      split(rule_line, column, "\t")
      rule_names[++rule_count] = column[1]
      deadline[column[1]] = column[2]
      resource_pattern[column[1]] = "^(" column[3] ")$"
      object_pattern[column[1]] = "^(" column[4] ")$"
      field_pattern[column[1]] = "^(" column[5] ")$"
      text_pattern[column[1]] = column[6]
      required_state[column[1]] = column[7]
      meaning[column[1]] = column[8]
      category[column[1]] = column[9]
      has_advice[column[1]] = column[10] != ""
      covers_resource[column[1]] = (column[4] column[5] column[6] column[7]) == ".*.*.any"
    }
    if (!rule_count) exit 2
  }

  function can_block(rule) { return deadline[rule] ~ /^(preflight|check-references)$/ }

  # Keeps only the rules for this resource, which makes first_rule much faster.
  function select_rules(resource,  n) {
    selected_count = 0
    for (n = 1; n <= rule_count; n++) {
      if (resource ~ resource_pattern[rule_names[n]]) selected[++selected_count] = rule_names[n]
    }
  }

  function first_rule(name, field, text, states,  n, rule) {
    text = tolower(text)
    for (n = 1; n <= selected_count; n++) {
      rule = selected[n]
      if (!index("any " states, required_state[rule])) continue
      if (field !~ field_pattern[rule] || name !~ object_pattern[rule]) continue
      if (text ~ text_pattern[rule]) return rule
    }
  }
'

# Prints the addresses in a text, and nothing else of it. The program must set kind and resource.
readonly AWK_SCANNER=$AWK_SPANS$AWK_RULES'
  BEGIN {
    select_rules(resource)
    # Examples: 192.0.2.1, 192.0.2.0/24 and 192.0.2.1-192.0.2.9
    ipv4 = "[0-9]+[.][0-9]+[.][0-9]+[.][0-9.]*[0-9]"
    ipv4_span = ipv4 "(/[0-9]+|[/-]" ipv4 ")?"
    # The first group of an address that a node can have has four digits. Example: fd00::1
    ipv6 = "[23fF][0-9a-fA-F][0-9a-fA-F][0-9a-fA-F]:[0-9a-fA-F]*:[0-9a-fA-F:]*"
    ipv6_span = ipv6 "(/[0-9]+|-" ipv6 ")?|^::/0"
  }

  function may_have_address(text) { return text ~ /[.][0-9]+[.][0-9]+[.]|:[0-9a-fA-F]*:/ }

  function print_addresses(name, field, text, states, owner,  found, count, rule, n) {
    # Example: \n in JSON
    gsub(/\t|\\[nrt]|\\u00../, " ", text)
    # HAProxy allows a port without brackets: fd00::1:6443
    count = list_addresses(text, found, name ~ /haproxy/)
    if (count == 0) return
    rule = first_rule(name, field, text, states)
    if (deadline[rule] == "ignored") return
    # Several lines of one field can have the same address.
    if (!((name, field) in printed)) split("", printed)
    printed[name, field] = 1
    for (n = 1; n <= count; n++) {
      if (!printed[rule, found[n]]++) print rule, kind, resource, name, field, found[n], owner
    }
  }

  # Fills the array, and returns its length. Splitting first keeps this fast for a long text.
  function list_addresses(text, found, has_bare_ports,  words, word_count, n, rest, span, count) {
    # MetalLB allows blanks in a range.
    if (text ~ /^ *"[0-9a-fA-F.:]+ *- *[0-9a-fA-F.:]+",?$/) gsub(/ /, "", text)
    word_count = split(text, words, "[^0-9A-Za-z.:/-]+")
    for (n = 1; n <= word_count; n++) {
      rest = words[n]
      while (may_have_address(rest) && (match(rest, ipv4_span) || match(rest, ipv6_span))) {
        span = substr(rest, RSTART, RLENGTH)
        # The first number can be the end of a label: s3.192.0.2.1.nip.io
        if (substr(" " rest, RSTART, 1) ~ /[A-Za-z]/ && !parse_span(span)) sub(/^[0-9]+./, "", span)
        # The end of a longer IPv6 address is not an address: 1:fd00::1
        if (span ~ /:/ && substr(rest, 1, RSTART - 1) ~ /^[0-9a-fA-F:]+$/) span = ""
        rest = substr(rest, RSTART + RLENGTH)
        if (span ~ /\/.*[.]/) span = with_prefix_length(span)
        # What follows the address may be a path or punctuation: http://192.0.2.1/404
        if (!parse_span(span) || words[n] ~ /:\/\//) sub("[/-].*|:$", "", span)
        count = add_span(span, found, count)
        if (has_bare_ports && sub(/:[0-9]+$/, "", span)) count = add_span(span, found, count)
      }
    }
    return count
  }

  # Example: 192.0.2.0/255.255.255.0 becomes 192.0.2.0/24
  function with_prefix_length(span,  parts, mask) {
    split(span, parts, "/")
    mask = ipv4_bits(parts[2])
    return mask ~ /^v41*0*$/ ? parts[1] "/" gsub(/1/, "", mask) : parts[1]
  }

  function add_span(span, found, count) {
    if (!(span in found) && parse_span(span)) {
      found[++count] = span
      found[span] = 1
    }
    return count
  }
'
