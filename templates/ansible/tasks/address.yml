---
# A line that adds, removes or replaces an address: by your address_tasks, else by the mapping's address_command, else by a person.
# Your tasks have node (for delegate_to), line.what (add, remove, replace), old and new.
- name: Change an address
  when: not ansible_check_mode
  vars:
    old: "{{ hostvars[node].old_address }}"
    new: "{{ hostvars[node].new_address }}"
    question: test -n "$(/sbin/ip -o address show to {{ new }})"{{ '' if line.what == 'add' else old_is_gone }}
    old_is_gone: ' && test -z "$(/sbin/ip -o address show to {{ old }})"'
  block:
    - name: Look at line {{ title }}
      ansible.builtin.command:
        argv: [sh, -c, "{{ question }}"]
      delegate_to: "{{ node }}"
      register: before
      changed_when: false
      failed_when: false

    - name: Leave the address that is about to go
      ansible.builtin.set_fact:
        ansible_host: "{{ hostvars[node].later_host }}"
      delegate_to: "{{ node }}"
      delegate_facts: true
      when: line.what == 'remove'

    - name: Verify that nothing needs it any more
      ansible.builtin.command:
        cmd: bash runbook.sh verify {{ 'move' if line.what == 'remove' else 'leave' }}
        chdir: "{{ folder }}"
      delegate_to: "{{ node }}"
      become: true
      changed_when: false
      when: before.rc != 0 and line.what != 'add'

    - name: Run your tasks
      ansible.builtin.include_tasks: "{{ address_tasks }}"
      when: before.rc != 0 and address_tasks is defined

    - name: Run address_command
      ansible.builtin.command:
        argv: "{{ address_command + [host, line.what, old, new] }}"
        expand_argument_vars: false
      changed_when: true
      when: before.rc != 0 and address_tasks is undefined and address_command | length > 0

    - name: Ask a person
      ansible.builtin.debug:
        msg: "NOW, on {{ host }}: {{ {'add': 'add ' ~ new, 'remove': 'remove ' ~ old, 'replace': 'replace ' ~ old ~ ' by ' ~ new}[line.what] }}"
      when: before.rc != 0 and address_tasks is undefined and address_command | length == 0

    - name: Take the new address
      ansible.builtin.set_fact:
        ansible_host: "{{ hostvars[node].later_host }}"
      delegate_to: "{{ node }}"
      delegate_facts: true

    - name: Wait until the host answers there, an hour at most
      ansible.builtin.wait_for_connection:
        timeout: 3600
      delegate_to: "{{ node }}"

    - name: Wait until its addresses are so, an hour at most
      ansible.builtin.command:
        argv: [sh, -c, "{{ question }}"]
      delegate_to: "{{ node }}"
      register: after
      until: after.rc == 0
      retries: 720
      delay: 5
      changed_when: false
  rescue:
    - name: Stop here
      ansible.builtin.fail:
        msg: "Repair the cause above. To go on: -e from_line={{ line.number }}"
