# shellcheck shell=bash
# Selects the results of the search that this change affects, and gives each its deadline.
# `etcd-renumber plan` makes the same decisions for RUNBOOK.md.
#
# reference-scope.txt has these lines, with tabs between the values:
#   move OLD NEW kept|removed           An address that changes, and whether the old one stays.
#   service OLD                         Its replacement works only after narrow-objects.
#   subnet CIDR                         A subnet that all nodes leave.
#   pod-range CIDR                      A range of pods or Services, which does not change.
#   rewritten ID FIELD ADDRESS PHASE    A reviewed reference, and the last phase that edits it.

# judge_references RULES SCOPE_FILE
# Reads the lines of search.sh, and prints "DEADLINE ID NEW CATEGORY" before each reference. NEW is
# "-" if it is unknown. The deadline is that of the rule, or "later" if nothing would break, or the
# phase that rewrites the reference. It is "finish" for a client of a Service that moves.
judge_references() {
  # shellcheck disable=SC2016 # This is awk.
  local program='
    BEGIN {
      while ((status = (getline < scope_file)) > 0) read_scope_line()
      if (status < 0) exit 2
    }
    $1 == "unsearched" {
      print
      next
    }
    {
      line_id = ($3 ~ /^(file|mount)$/ ? $3 ":" : "object:" $3 "/") $4
      gsub("[^A-Za-z0-9._~/:@-]", "_", line_id)
      if (line_id != id) judge_place()
      id = line_id
      parse_span($6, meaning[$1] == "filter")
      lines[++count] = $0
      rule_of[count] = $1
      list_of[count] = $3 ~ /^(file|mount)$/ ? "-" : list_field($5)
      address_of[count] = $6
      first[count] = span_first
      last[count] = span_last
    }
    END { judge_place() }

    function read_scope_line(  old) {
      if ($1 == "move") {
        old = address_bits($2)
        new_bits[old] = address_bits($3)
        new_text[old] = $3
        is_kept[old] = $4 == "kept"
      } else if ($1 == "subnet" && parse_span($2)) {
        subnet_last[span_first] = span_last
      } else if ($1 == "service") {
        is_service[address_bits($2)] = 1
      } else if ($1 == "pod-range") {
        is_pod_range[$2] = 1
      } else if ($1 == "rewritten") {
        rewriting_phase[$2, $3, $4] = $5
      }
    }

    # Example: /spec/egress/0/to/2/ipBlock/cidr becomes /spec/egress/0/to/*/ipBlock/cidr
    function list_field(field,  fixed) {
      field = field "/"
      if (field ~ /\/[0-9]+\/(.*\/)?[0-9]+\// && match(field, /\/[0-9]+\//)) {
        fixed = substr(field, 1, RSTART + RLENGTH - 2)
        field = substr(field, length(fixed) + 1)
      }
      while (sub(/\/[0-9]+\//, "/*/", field)) continue
      return fixed substr(field, 1, length(field) - 1)
    }

    # Judges the lines of one object or file together, because one entry can cover another.
    function judge_place(  n, due) {
      for (n = 1; n <= count; n++) {
        if (address_of[n] in is_pod_range) continue
        if (!is_in_left_subnet(n) && moves_out_of(n) == "") continue
        due = deadline[rule_of[n]]
        if (can_block(rule_of[n]) && !breaks(n)) {
          due = "later"
        } else if ((id, list_of[n], address_of[n]) in rewriting_phase) {
          due = rewriting_phase[id, list_of[n], address_of[n]]
        } else if (!can_block(rule_of[n]) && moves_out_of(n) == "") {
          due = "later"
        } else if (due == "check-references" && is_move(n) && (first[n] in is_service)) {
          due = "finish"
        }
        print due, id, is_move(n) ? new_text[first[n]] : "-", category[rule_of[n]], lines[n]
      }
      count = 0
    }

    function is_move(n) { return first[n] == last[n] && (first[n] in new_bits) }

    function contains(n, address) { return first[n] <= address && address <= last[n] }

    function is_in_left_subnet(n,  start) {
      for (start in subnet_last) {
        if (start <= first[n] && last[n] <= subnet_last[start]) return 1
      }
      return 0
    }

    # Returns the new addresses of everything that leaves this span, with spaces between them.
    function moves_out_of(n,  old, result) {
      if (first[n] == last[n]) return is_move(n) ? new_bits[first[n]] : ""
      if (!(address_of[n] in known_moves)) {
        for (old in new_bits) {
          if (contains(n, old) && !contains(n, new_bits[old])) result = result " " new_bits[old]
        }
        known_moves[address_of[n]] = result
      }
      return known_moves[address_of[n]]
    }

    function breaks(n,  needed, i) {
      if (meaning[rule_of[n]] == "filter") {
        for (i = split(moves_out_of(n), needed, " "); i > 0; i--) {
          if (!list_matches(n, needed[i])) return 1
        }
        return 0
      }
      if (is_move(n)) return !is_kept[first[n]]
      return meaning[rule_of[n]] == "announced" && is_in_left_subnet(n)
    }

    # A wider entry around this one has another purpose: it may deny, or have exceptions.
    function list_matches(n, address,  i) {
      for (i = 1; i <= count; i++) {
        if (rule_of[i] != rule_of[n] || list_of[i] != list_of[n]) continue
        if (contains(i, address) && !contains(i, first[n])) return 1
      }
      return 0
    }
  '

  awk_with_rules "$1" -F '\t' -v scope_file="$2" "$AWK_SPANS$AWK_RULES$program" ||
    unsearched results 'reference-rules.txt or reference-scope.txt cannot be read'
}
