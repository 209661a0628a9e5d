# --- References ---
# The mapping is not known yet. These facts therefore have each address that could belong to the
# cluster's networks, with its object or file and its field.

# The size of host.txt is limited.
readonly MOST_REFERENCE_BYTES=3000000

# print_references ROLE FACTS_FILE
print_references() {
  local role=$1 facts_file=$2
  local rules

  rules=$(reference_rules)
  {
    search_with_collected_files "$rules" "$facts_file" /etc
    search_mounts "$rules" /proc/mounts
  } | select_references "$rules" "$facts_file"
  print_fact searched files
  if [[ $role == control-plane ]] && grep -q $'^checked\tnodes$' "$facts_file"; then
    search_objects "$rules" 180 | select_references "$rules" "$facts_file"
    print_fact searched objects
  fi
}

# print_access_lists FACTS_FILE
# The whole search would delay a recovery, but these files can keep the cluster down.
print_access_lists() {
  local facts_file=$1
  local rules

  rules=$(reference_rules)
  search_with_collected_files "$rules" "$facts_file" \
    /etc/{firewalld,ufw} /etc/{,sysconfig/}{ip,ip6,nf}tables* |
    select_references "$rules" "$facts_file"
}

# search_with_collected_files RULES FACTS_FILE PATH...
# A load balancer can have its file anywhere.
search_with_collected_files() {
  local rules=$1 facts_file=$2
  local -a paths=("${@:3}")

  mapfile -t -O "${#paths[@]}" paths < <(awk -F '\t' '$1 == "file" { print $3 }' "$facts_file")
  search_files "$rules" '' "${paths[@]}"
}

# select_references RULES FACTS_FILE
# Keeps what is in a private network, or near an address in the other facts. Of the files, it keeps
# those whose rule has advice for the user. check.sh lists the others.
select_references() {
  # shellcheck disable=SC2016 # This is awk.
  local program='
    BEGIN {
      count = split("10.0.0.0/8 100.64.0.0/10 172.16.0.0/12 192.168.0.0/16 fc00::/7", private, " ")
      for (n = 1; n <= count; n++) {
        parse_span(private[n])
        last_of[span_first] = span_last
      }
      while ((getline fact < facts_file) > 0) {
        add_neighbourhoods(fact)
        if (split(fact, fields) > 2 && fields[1] == "file") is_collected[fields[3]] = 1
      }
    }
    $1 == "unsearched" {
      print
      next
    }
    $1 == "balancer-file" && !is_collected[$4] && is_near($6) && ++other_count <= 1000 {
      print "other-balancer-file", $4, $6
    }
    $3 == "file" && !has_advice[$1] { next }
    meaning[$1] == "announced" || is_near($6) {
      bytes += length($0)
      if (bytes <= most_bytes) {
        print "reference", $0
      } else if (!is_reported[$3]++) {
        print "unsearched", $3, "there are too many addresses for host.txt"
      }
    }

    # Adds the /16 around each address, except for 0.0.0.0 and loopback.
    function add_neighbourhoods(text,  found, n, prefix) {
      for (n = list_addresses(text, found); n > 0; n--) {
        if (found[n] !~ /^(0[.]|127[.]|::)/ && parse_span(found[n])) {
          prefix = substr(span_first, 1, 18)
          last_of[prefix] = prefix "2"
        }
      }
    }

    function is_near(span,  first) {
      parse_span(span)
      for (first in last_of) {
        if (first <= span_last && span_first <= last_of[first]) return 1
      }
      return 0
    }
  '

  awk_with_rules "$1" -F '\t' -v facts_file="$2" -v most_bytes="$MOST_REFERENCE_BYTES" \
    "$AWK_SCANNER$program"
}
