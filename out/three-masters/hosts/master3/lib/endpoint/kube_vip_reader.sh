# shellcheck shell=bash
# Reads the files of kube-vip. collect.sh contains this file too, so it calls nothing else.

# Reads the variables of the container into variable[], and the line of each value into line_of[].
# shellcheck disable=SC2016 # This is awk.
readonly AWK_READ_KUBE_VIP='
  { line[NR] = $0; gsub(/["\047\r]/, "") }
  $1 == "value:" && name != "" { variable[name] = $2; line_of[name] = NR }
  { name = ($1 == "-" && $2 == "name:") ? $3 : "" }
  $1 == "image:" || $2 == "image:" { image = $NF }
  $1 == "name:" && !line_of["pod"] { variable["pod"] = $2; line_of["pod"] = NR }
  function is_on(name) { return variable[name] ~ /^(1|[tT]|[tT]rue|TRUE)$/ }
  function address_variable() { return variable["address"] != "" ? "address" : "vip_address" }
'

# kube_vip_obstacles FILE
kube_vip_obstacles() {
  awk "$AWK_READ_KUBE_VIP"'
    END {
      if (variable[address_variable()] !~ /^[0-9A-Fa-f.:]+$/) {
        print "always\tthe variable \"address\" is not exactly one address"
      }
      if (is_on("bgp_enable")) print "always\ttwo pods cannot share one BGP session"
      if (image ~ /:v?0[.]([0-5][.]|6[.]0)/) {
        print "always\tkube-vip before 0.6.1 cannot use a second lease"
      }
      for (n = 1; n <= NR; n++) {
        if (n != line_of[address_variable()] && line[n] ~ /[0-9][.][0-9]|:.*:/) {
          print "moves\tline " n " has a further address that moves\t" line[n]
        }
      }
    }
  ' "$1"
}
