---
# A line that runbook.sh carries out. It is not tried again: a person reads why it has stopped.
- name: Run line {{ title }}
  ansible.builtin.command:
    argv: [bash, runbook.sh, "{{ 'plan' if ansible_check_mode else 'apply' }}", "{{ line.what }}"]
    chdir: "{{ folder }}"
  delegate_to: "{{ node }}"
  become: true
  async: 86400 # a lost connection must not end a phase while kubelet is stopped
  poll: 2
  check_mode: false
  register: ran
  changed_when: ran.stdout | default('') is search('(?m)^    (#|would run:) ')
  failed_when: false # the last task fails, and says how to go on

- name: Show what it said
  ansible.builtin.debug:
    var: ran.stdout_lines

- name: Stop where it has failed
  ansible.builtin.fail:
    msg: "{{ ran.stderr | default(ran.msg, true) | trim }} (in {{ folder }} on {{ host }}). To go on: -e from_line={{ line.number }}"
  when: ran.rc | default(1) != 0
