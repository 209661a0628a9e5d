# shellcheck shell=bash
# Reads one API object, and changes an address in one of its fields.
#
# NAME is [NAMESPACE/]NAME. FIELD is a JSON pointer in which * stands for any position in a list.
# An object may contain secrets, so it appears in no command line, message or file.

# kubectl_on VERB RESOURCE NAME [OPTION...]
kubectl_on() {
  local verb=$1 resource=$2 name=$3
  local namespace messages

  namespace=$(namespace_of "$name")
  if ! messages=$(
    kubectl "${ADMIN_OPTIONS[@]}" "$verb" "$resource/${name#*/}" --namespace="$namespace" \
      "${@:4}" 2>&1 >&3 9>&-
  ); then
    record_request_error "$(cause_of_kubectl_failure <<<"$messages")"
    return 1
  fi 3>&1
}

# namespace_of NAME
namespace_of() {
  if [[ $1 == */* ]]; then
    printf '%s\n' "${1%/*}"
  else
    printf '%s\n' default
  fi
}

# object_fields RESOURCE NAME
# Prints the JSON pointer, a tab and the JSON of each value. A missing object has none.
object_fields() {
  kubectl_on get "$1" "$2" --ignore-not-found --output=json |
    awk "$AWK_JSON"'read_json_line() { print pointer_from(1) "\t" value }'
}

# patch_object ACTION RESOURCE NAME FIELD FROM TO
# A patch fails if the field has changed since it was read, so each attempt reads it again.
patch_object() {
  if ! with_retries try_patch "$@"; then
    printf '%s\n' "the API has not accepted the edit$(request_error)" >&2
    return 1
  fi
}

# try_patch ACTION RESOURCE NAME FIELD FROM TO
try_patch() {
  local patch

  patch=$(patch_for "$@") || return 1
  if [[ -n $patch ]]; then
    printf '%s\n' "$patch" | kubectl_on patch "$2" "$3" --type=json --patch-file=/dev/stdin
  fi
}

# patch_for ACTION RESOURCE NAME FIELD FROM TO
# Prints a JSON patch, or nothing if there is nothing to do. The actions:
#   add      If the list has FROM but not TO, adds a copy of that entry with TO.
#   remove   If the list has both, removes FROM.
#   replace  Replaces the address FROM with TO in the text of the field.
#   set      If the field is missing or is FROM, sets it to TO.
#   unset    If the field is TO, removes it.
patch_for() {
  local action=$1 resource=$2 name=$3 field=$4 from=$5 to=$6
  # shellcheck disable=SC2016 # This is awk.
  local program='
    BEGIN {
      FS = "\t"
      pattern = "^" field "$"
      gsub(/[.]/, "[.]", pattern)
      sub(/[*]/, "[0-9]+", pattern)
      # Example: /spec/egress/0/to/ and /ipBlock/cidr
      split(field, around_position, "[*]")
    }
    $1 == "/metadata/resourceVersion" { version = $2 }
    $1 ~ pattern {
      paths[++count] = $1
      values[count] = $2
      if (is(count, to)) has_to = 1
    }
    END {
      if (action == "set" && count == 0 && version != "") {
        append("test", "/metadata/resourceVersion", "value", version)
        append("add", field, "value", quoted(to))
      }
      # Backwards, so that an edit does not shift the entries that are still to be edited.
      for (n = count; n >= 1; n--) edit(n)
      if (patch != "") print "[" patch "]"
    }

    function edit(n,  position, entry, next_entry) {
      position = substr(paths[n], length(around_position[1]) + 1) + 0
      entry = around_position[1] position
      next_entry = around_position[1] (position + 1)
      if (action == "add" && is(n, from) && !has_to) {
        append("test", paths[n], "value", values[n])
        append("copy", next_entry, "from", quoted(entry))
        append("replace", next_entry around_position[2], "value", quoted(to))
      } else if (action == "remove" && is(n, from) && has_to) {
        append("test", paths[n], "value", values[n])
        append("remove", entry)
      } else if (action ~ /^(replace|set)$/ && renumber_json(values[n]) != values[n]) {
        append("test", paths[n], "value", values[n])
        append("replace", paths[n], "value", renumber_json(values[n]))
      } else if (action == "unset" && is(n, to)) {
        append("test", paths[n], "value", values[n])
        append("remove", paths[n])
      }
    }

    # MetalLB allows blanks in a range.
    function is(n, address,  json) {
      json = values[n]
      gsub(/ /, "", json)
      return json == quoted(address)
    }

    # The n of an escaped line break must not make the address after it a part of a name.
    function renumber_json(json) {
      gsub(/\\[nrt]/, "&\t", json)
      json = renumber(json)
      gsub(/\t/, "", json)
      return json
    }

    function append(operation, path, key, json) {
      patch = patch (patch ? "," : "") "{\"op\":" quoted(operation) ",\"path\":" quoted(path)
      patch = patch (key ? "," quoted(key) ":" json : "") "}"
    }

    function quoted(text) { return "\"" text "\"" }
  '

  object_fields "$resource" "$name" |
    awk_with_addresses "$from $to" -v action="$action" -v field="$field" -v from="$from" \
      -v to="$to" "$program" -
}
