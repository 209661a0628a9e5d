# shellcheck shell=bash
# Networks and ranges in awk programs. collect.sh contains this file too.

# Addresses as strings of bits, which awk can compare whatever their family.
readonly AWK_SPANS='
  # Sets span_first and span_last for an address, a network or FIRST-LAST. Returns 0 for other text.
  # As on an interface, 192.0.2.7/24 is one address, unless it is in an access list.
  function parse_span(text, is_filter,  parts, host_part) {
    split(text, parts, "[/-]")
    span_first = span_last = address_bits(parts[1])
    if (text ~ /-/) {
      span_last = address_bits(parts[2])
    } else if (text ~ /\//) {
      if (parts[2] + 2 > length(span_first)) return 0
      host_part = substr(span_first, parts[2] + 3)
      if (is_filter || host_part !~ /1/) {
        gsub(/1/, "0", host_part)
        span_first = substr(span_first, 1, parts[2] + 2) host_part
        gsub(/0/, "1", host_part)
        span_last = substr(span_first, 1, parts[2] + 2) host_part
      }
    }
    return span_first != "" && span_first <= span_last
  }

  # Returns "v4" or "v6" and the bits, or "".
  function address_bits(text) { return text ~ /:/ ? ipv6_bits(tolower(text)) : ipv4_bits(text) }

  function ipv4_bits(text,  bytes, n, result) {
    if (split(text, bytes, ".") != 4) return ""
    for (n = 1; n <= 4; n++) {
      if (bytes[n] !~ /^(0|[1-9][0-9]*)$/ || bytes[n] + 0 > 255) return ""
      result = result bits(bytes[n], 8)
    }
    return "v4" result
  }

  function ipv6_bits(text,  groups, count, n, digits, result) {
    if (text ~ /:::|::.*::|[^:]:$/) return ""
    count = split(text, groups, ":")
    while (count++ < 8) sub(/::/, ":::", text)
    if (split(text, groups, ":") != 8) return ""
    for (n = 1; n <= 8; n++) digits = digits substr("0000", length(groups[n]) + 1) groups[n]
    if (length(digits) != 32) return ""
    for (n = 1; n <= 32; n++) {
      result = result bits(index("123456789abcdef", substr(digits, n, 1)), 4)
    }
    return "v6" result
  }

  function bits(number, count,  result) {
    for (; count > 0; count--) {
      result = (number % 2) result
      number = int(number / 2)
    }
    return result
  }
'
