# shellcheck shell=bash
# Searches API objects, files and mounts for addresses. It only reads, and it needs no mapping.
#
# RULES is the text of reference-rules.txt. Each function prints lines of these two forms, with
# tabs between the values. Nothing else of an object or a file is printed, because it may be secret.
#   RULE KIND RESOURCE NAME FIELD ADDRESS OWNER
#   unsearched RESOURCE REASON

# The memory that the search needs depends on this, and not on the size of the cluster.
readonly OBJECTS_PER_PAGE=500

# The exit status of scan_page for a list on one line.
readonly NOT_INDENTED=3

# unsearched RESOURCE REASON
unsearched() {
  printf 'unsearched\t%s\t%s\n' "$1" "${2//[^[:print:]]/?}"
}

# awk_with_rules RULES [OPTION...] PROGRAM
awk_with_rules() {
  awk -v rules_file=<(printf '%s\n' "$1") "${@:2}"
}

# ----------------------------------------------------------------------------------------- objects

# search_objects RULES SECONDS
# After that many seconds, it reports the remaining resources as not searched.
search_objects() {
  local rules=$1 seconds=$2
  local directory kind resource path started now

  if ! directory=$(mktemp -d); then
    unsearched objects 'no temporary directory could be created'
    return 0
  fi
  if ! list_resources "$rules" "$directory" >"$directory/resources"; then
    report_failed_discovery "$directory"
  fi
  IFS=. read -r started _ </proc/uptime
  while read -r kind resource path; do
    IFS=. read -r now _ </proc/uptime
    if ((now - started > seconds)); then
      unsearched "$resource" "the search was stopped after $seconds s"
    elif ! search_resource "$rules" "$directory" "$kind" "$resource" "$path"; then
      unsearched "$resource" "$(cause_of_kubectl_failure <"$directory/errors")"
    fi
  done <"$directory/resources"
  rm -rf "$directory"
}

# searching_kubectl DIRECTORY ARGUMENT...
searching_kubectl() {
  timeout 60 kubectl --kubeconfig=/etc/kubernetes/admin.conf --cache-dir="$1/cache" "${@:2}" \
    </dev/null 2>"$1/errors"
}

# Reads kubectl's messages. They can quote an object, so only known phrases are printed.
cause_of_kubectl_failure() {
  local known='Error from server \([A-Za-z]+\)|(failed calling|admission) webhook "[a-z0-9.-]+"'
  known+='|conversion webhook|denied the request|is invalid|Unable to connect to the server'
  known+='|The connection to the server [^ ]+ was refused|You must be logged in'
  known+='|failed to run command .kubectl.'
  local cause

  cause=$(grep -oE "$known" | awk '!seen[$0]++' | paste -sd ' ') || true
  printf '%s\n' "${cause:-kubectl has failed or timed out, or the response was incomplete}"
}

# list_resources RULES DIRECTORY
# Prints "KIND RESOURCE PATH" for each resource, unless a rule ignores all of it.
list_resources() {
  # shellcheck disable=SC2016 # This is awk.
  local program='
    # Example: deployments  deploy  apps/v1  true  Deployment
    NF >= 4 && ($1 $(NF - 2) $NF) ~ "^[A-Za-z0-9./-]+$" {
      has_group = split($(NF - 2), parts, "/") == 2
      resource = $1 (has_group ? "." parts[1] : "")
      select_rules(resource)
      if (covers_resource[selected[1]] && deadline[selected[1]] == "ignored") next
      print $NF, resource, (has_group ? "/apis/" : "/api/") $(NF - 2) "/" $1
      count++
    }
    END { exit !count }
  '

  searching_kubectl "$2" api-resources --verbs=list --no-headers |
    awk_with_rules "$1" "$AWK_RULES$program"
}

# report_failed_discovery DIRECTORY
# An aggregated API that is down does not hide the others. Those for metrics store nothing.
report_failed_discovery() {
  local directory=$1
  # Example: unable to retrieve the complete list of server APIs: metrics.k8s.io/v1beta1: stale
  local group_pattern='[a-z0-9.-]+/v[0-9a-z]+:'
  local failed_groups group

  failed_groups=$(
    grep 'complete list of server APIs' "$directory/errors" | grep -oE "$group_pattern" | sort -u
  ) || true
  if [[ -z $failed_groups || ! -s $directory/resources ]]; then
    unsearched objects "$(cause_of_kubectl_failure <"$directory/errors")"
  fi
  for group in $failed_groups; do
    if [[ $group != *metrics.k8s.io/* ]]; then
      unsearched "${group%/*}" 'this API group does not answer'
    fi
  done
}

# search_resource RULES DIRECTORY KIND RESOURCE PATH
search_resource() {
  local rules=$1 directory=$2 kind=$3 resource=$4 path=$5
  local token='' status=0

  while true; do
    searching_kubectl "$directory" get \
      --raw="$path?pretty=true&limit=$OBJECTS_PER_PAGE&continue=$token" |
      scan_page "$rules" "$kind" "$resource" "$directory/token" || status=$?
    # Up to Kubernetes 1.22, the API does not indent custom resources. kubectl does, in memory.
    if ((status == NOT_INDENTED)); then
      searching_kubectl "$directory" get "$resource" --all-namespaces --output=json |
        scan_page "$rules" "$kind" "$resource" "$directory/token"
      return
    elif ((status != 0)); then
      return 1
    fi
    token=$(<"$directory/token")
    if [[ -z $token ]]; then
      return 0
    fi
  done
}

# scan_page RULES KIND RESOURCE TOKEN_FILE
# Reads one page of a list, and writes the token for the next page. It fails for a partial page.
scan_page() {
  # shellcheck disable=SC2016 # This is awk.
  local program='
    NR == 1 && /^[{]./ {
      is_one_line = 1
      next
    }

    # managedFields is often half of an object, and has no values.
    skip_until != "" {
      if (index($0, skip_until) == 1) skip_until = ""
      next
    }
    depth == 4 && /^ *"managedFields": \[$/ {
      skip_until = substr($0, 1, index($0, "\"") - 1) "]"
      next
    }

    # The list has depth 1, its items have depth 2, and their keys have depth 3.
    NF && !read_json_line() {
      variable = ""
      if (depth == 2) finish_object()
      is_complete = depth == 0
      next
    }
    depth == 2 && key == "continue" { token = unquoted(value) }
    depth >= 3 {
      note_properties()
      if (may_have_address($0)) {
        fields[++count] = pointer_from(3)
        texts[count] = (key == "value" ? variable : "") $0
      }
    }

    END {
      print token >token_file
      exit (is_one_line ? one_line_status : !is_complete)
    }

    function note_properties() {
      if (key == "name") variable = value
      if (keys[3] == "metadata") {
        if (depth == 4 && key == "name") name = unquoted(value)
        if (depth == 4 && key == "namespace") prefix = unquoted(value) "/"
        if (key == "controller" && value == "true") states = states " generated"
        if (key == "meta.helm.sh/release-name" && owner == "") owner = "Helm"
        if (key ~ /^argocd[.]argoproj[.]io\//) owner = "Argo CD"
        if (key ~ /toolkit[.]fluxcd[.]io\/name$/) owner = "Flux"
      } else if (keys[3] == "status") {
        if (key ~ /^(phase|type)$/ && value ~ /^"(Succeeded|Failed|Complete)"$/) {
          states = states " finished"
        }
      } else if (key == "uid" && keys[depth - 1] == "targetRef" && resource ~ /^endpoint/) {
        states = "generated"
      }
    }

    # The metadata can follow the addresses, so they are printed at the end of their object.
    function finish_object(  n, line_count, lines, i) {
      if (states ~ /generated/) owner = "a controller"
      if (owner == "") owner = "-"
      for (n = 1; n <= count; n++) {
        # A value can be a whole file, whose lines match different rules.
        line_count = split(texts[n], lines, /\\n/)
        for (i = 1; i <= line_count; i++) {
          if (!may_have_address(lines[i])) continue
          print_addresses(plain(prefix name), plain(fields[n]), lines[i], states, owner)
        }
      }
      count = 0
      name = prefix = states = owner = ""
    }

    function plain(text) {
      gsub("[^A-Za-z0-9._~/:@-]", "?", text)
      return length(text) > 400 ? substr(text, 1, 400) "?" : text
    }
  '

  awk_with_rules "$1" -v kind="$2" -v resource="$3" -v token_file="$4" \
    -v one_line_status="$NOT_INDENTED" "$AWK_SCANNER$AWK_JSON$program"
}

# -------------------------------------------------------------------------------- files and mounts

# search_files RULES SKIPPED_DIRECTORY PATH...
search_files() {
  local rules=$1
  # Examples: 192.0.2.1 and fd00::1
  local address_shape='[0-9]([.][0-9]+){3}|[23fF][0-9a-fA-F]{3}:[0-9a-fA-F]*:'
  local directory
  local status=0

  if ! directory=$(mktemp -d); then
    unsearched file 'no temporary directory could be created'
    return 0
  fi
  list_searchable_files "${@:2}" >"$directory/files" || status=$?
  # find also fails for a directory that does not exist. Status 124 comes from timeout.
  if ((status == 124)); then
    unsearched file 'the search was stopped after 60 s'
  fi

  # grep prints "FILE", a null byte, and "LINE_NUMBER:TEXT". It fails if it finds nothing.
  sort -zu "$directory/files" |
    { nice xargs -0r grep -IHZnE "$address_shape" 2>"$directory/errors" || true; } |
    tr '\t\0' ' \t' | scan_lines "$rules" file file || unsearched file 'the search has failed'
  # A file that has been deleted meanwhile has no reference.
  if grep -v 'No such file' "$directory/errors" >"$directory/causes"; then
    unsearched file "$(head -n 1 "$directory/causes")"
  fi
  rm -rf "$directory"
}

# list_searchable_files SKIPPED_DIRECTORY PATH...
# Private keys are not opened.
list_searchable_files() {
  timeout 60 find -H "${@:2}" -maxdepth 5 \
    \( -path "$1" -o -path '/var/lib/kubelet/*/*' -o -name .git -o -name '*cache' \) -prune -o \
    -type f -size -1024k ! -name '*.key' ! -name '*-key.pem' ! -name '*.log' \
    ! -name '.*_history' ! -name known_hosts -print0 2>/dev/null
}

# search_mounts RULES MOUNT_TABLE
# If the source has a name, the option addr has the address that the kernel uses.
search_mounts() {
  awk '
    {
      server = match($4, /,(mon_)?addr=[^,]+/) ? substr($4, RSTART, RLENGTH) : ""
      sub(/:\/.*/, "", $1)
      print $2 "\t-:" $1 " " server
    }
  ' "$2" | scan_lines "$1" mount mount || unsearched mount "$2 cannot be read"
}

# scan_lines RULES KIND RESOURCE
# Reads lines of "NAME", a tab, and "FIELD:TEXT".
scan_lines() {
  # shellcheck disable=SC2016 # This is awk.
  local program='
    # The name of a file can contain a line break.
    NF < 2 {
      name = name $0 "?"
      next
    }
    {
      name = name $1
      gsub(/[^ -~]/, "?", name)
      colon = index($2, ":")
      print_addresses(name, substr($2, 1, colon - 1), substr($2, colon + 1), "", "-")
      name = ""
    }
  '

  awk_with_rules "$1" -F '\t' -v kind="$2" -v resource="$3" "$AWK_SCANNER$program" ||
    unsearched "$3" 'awk has failed'
}
