---
# A step that runbook.sh runs. It is not retried: read why it has stopped, then continue.
- name: Run step {{ title }}
  ansible.builtin.command:
    argv: "{{ ['bash', 'runbook.sh', 'plan' if ansible_check_mode else 'apply', line.what] + runbook_options }}"
    chdir: "{{ folder }}"
  delegate_to: "{{ node }}"
  become: true
  async: 86400 # a lost connection must not kill a phase while kubelet is stopped
  poll: 2
  check_mode: false
  register: ran
  changed_when: ran.stdout | default('') is search('(?m)^    (#|would run:) ')
  failed_when: false # the last task fails instead, and prints how to continue

- name: Print the output
  ansible.builtin.debug:
    var: ran.stdout_lines

- name: Stop if the step has failed
  ansible.builtin.fail:
    msg: >-
      {{ ran.stderr | default(ran.msg, true) | trim }} (in {{ folder }} on {{ host }}).
      To continue, add: -e from_line={{ line.starts_at }}
  when: ran.rc | default(1) != 0
