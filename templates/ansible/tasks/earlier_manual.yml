---
# A manual step before from_line must be complete, unless the variable "confirm" names it.
- name: Read the completed phases of {{ host }}
  ansible.builtin.command:
    argv:
      - bash
      - -c
      # The place of this file in lib/ depends on the release that rendered the folder.
      - source "$(find lib -name progress.sh)" && completed_phases "$1"
      - "-"
      - "{{ state_folder }}/journal.jsonl"
    chdir: "{{ folder }}"
    expand_argument_vars: false
  delegate_to: "{{ node }}"
  become: true
  register: completed
  changed_when: false

- name: Require the manual step {{ line.number }}
  ansible.builtin.assert:
    that: line.what in completed.stdout.split()
    fail_msg: >-
      The manual step {{ line.number }}, {{ line.what }} on {{ host }}, has not been checked.
      Use -e from_line={{ line.number }}. To skip its check instead, add: -e confirm={{ line.number }}
      [manual-step-skipped]
    quiet: true
