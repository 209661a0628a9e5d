---
# A step that adds, removes or replaces an address. Your address_tasks make the change if you have
# defined them. Otherwise the mapping's address_command does, or else you do it by hand.
# Your tasks get these variables: node (for delegate_to), line.what (add, remove or replace), old, new.
- name: Change an address
  when: not ansible_check_mode
  vars:
    old: "{{ hostvars[node].old_address }}"
    new: "{{ hostvars[node].new_address }}"
    # kube-ipvs0 has the addresses of Services.
    new_is_there: test -n "$(/sbin/ip -o address show to {{ new }} | grep -v kube-ipvs0)"
    address_test: "{{ new_is_there }}{{ '' if line.what == 'add' else old_is_gone }}"
    old_is_gone: ' && test -z "$(/sbin/ip -o address show to {{ old }} | grep -v kube-ipvs0)"'
    verified_phase: "{{ verify_before_remove if line.what == 'remove' else 'leave' }}"
  block:
    - name: Check step {{ title }}
      ansible.builtin.command:
        argv: [sh, -c, "{{ address_test }}"]
      delegate_to: "{{ node }}"
      register: before
      changed_when: false
      failed_when: false

    - name: Stop using the address that will be removed
      ansible.builtin.set_fact:
        ansible_host: "{{ hostvars[node].later_host }}"
      delegate_to: "{{ node }}"
      delegate_facts: true
      when: line.what == 'remove'

    - name: Verify that nothing needs the old address
      ansible.builtin.command:
        argv: "{{ ['bash', 'runbook.sh', 'verify', verified_phase] + runbook_options }}"
        chdir: "{{ folder }}"
      delegate_to: "{{ node }}"
      become: true
      changed_when: false
      when: before.rc != 0 and line.what != 'add'

    - name: Run your address_tasks
      ansible.builtin.include_tasks: "{{ address_tasks }}"
      when: before.rc != 0 and address_tasks is defined

    - name: Run address_command
      ansible.builtin.command:
        argv: "{{ address_command + [host, line.what, old, new] }}"
        expand_argument_vars: false
      changed_when: true
      when: before.rc != 0 and address_tasks is undefined and address_command | length > 0

    - name: Print what you must do
      ansible.builtin.debug:
        msg: "NOW, on {{ host }}: {{ {'add': 'add ' ~ new, 'remove': 'remove ' ~ old, 'replace': 'replace ' ~ old ~ ' with ' ~ new}[line.what] }}"
      when: before.rc != 0 and address_tasks is undefined and address_command | length == 0

    - name: Use the new address
      ansible.builtin.set_fact:
        ansible_host: "{{ hostvars[node].later_host }}"
      delegate_to: "{{ node }}"
      delegate_facts: true

    - name: Wait for a connection, for up to an hour
      ansible.builtin.wait_for_connection:
        timeout: 3600
      delegate_to: "{{ node }}"

    - name: Wait for the address change, for up to an hour
      ansible.builtin.command:
        argv: [sh, -c, "{{ address_test }}"]
      delegate_to: "{{ node }}"
      register: after
      until: after.rc == 0
      retries: 720
      delay: 5
      changed_when: false
  rescue:
    - name: Stop at the address step
      ansible.builtin.fail:
        msg: "Fix the cause above. To continue, add: -e from_line={{ line.number }} [address-not-changed]"
