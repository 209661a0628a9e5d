#!/usr/bin/env bash
# A fake kubectl. The fake API has no ConfigMaps or DaemonSets, so every `get` prints nothing,
# as the real kubectl does with --ignore-not-found.
set -o errexit -o nounset -o pipefail

main() {
  case " $* " in
    *' get '*) ;;
    *)
      echo "error: the simulated cluster does not have these objects" >&2
      exit 1
      ;;
  esac
}

main "$@"
