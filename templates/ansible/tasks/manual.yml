---
# A manual step. You do the work. The runbook only checks it, and is repeated until the check passes.
# If the host cannot check the step, the variable "confirm" must name it.
- name: Show the check of step {{ title }}
  ansible.builtin.include_tasks: phase.yml
  when: ansible_check_mode

- name: Wait for a manual step
  when: not ansible_check_mode
  delegate_to: "{{ node }}"
  become: true
  vars:
    check: "{{ ['bash', 'runbook.sh', 'apply', line.what] + runbook_options }}"
    cannot_check: '(?m)^runbook\.sh: .* \[confirmation-required\]$'
    is_confirmed: "{{ line.what in confirmed or line.number | string in confirmed }}"
  block:
    - name: Check step {{ title }}
      ansible.builtin.command:
        argv: "{{ check }}"
        chdir: "{{ folder }}"
      register: first_check
      changed_when: false
      failed_when: first_check.rc not in [0, 3]

    - name: Print what you must do
      ansible.builtin.debug:
        msg:
          - 'NOW: manual step {{ title }}. See "Manual step {{ line.what }}" in RUNBOOK.md.'
          - "{{ first_check.stderr_lines }}"
      when: first_check.rc == 3

    - name: Repeat the check for about an hour
      ansible.builtin.command:
        argv: "{{ check }}"
        chdir: "{{ folder }}"
      register: last_check
      until: last_check.rc | default(1) != 3 or last_check.stderr is search(cannot_check)
      retries: 720
      delay: 5
      changed_when: false
      failed_when: last_check.rc != 0 and last_check.stderr is not search(cannot_check)
      when: first_check.rc == 3

    # A confirmation replaces only a check that is impossible, never a check that has failed.
    - name: Confirm a step that the host cannot check
      when: last_check.rc | default(0) == 3
      block:
        - name: Require your confirmation
          ansible.builtin.assert:
            that: is_confirmed | bool
            fail_msg: >-
              The host cannot check this step. Do it, then add: -e confirm={{ line.number }}
              [confirmation-required]
            quiet: true

        - name: Record the confirmation in the host's journal
          ansible.builtin.command:
            argv: "{{ check + ['--confirm'] }}"
            chdir: "{{ folder }}"
          changed_when: false

    - name: Print the output
      ansible.builtin.debug:
        msg: "{{ last_check.stdout_lines | default(first_check.stdout_lines) }}"
  rescue:
    - name: Stop at the manual step
      ansible.builtin.fail:
        msg: "Step {{ title }} is not done. To continue, add: -e from_line={{ line.number }} [manual-step-not-done]"
