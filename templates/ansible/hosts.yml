---
# Changes one cluster, for sites where only Ansible has ssh access to the hosts. It runs the steps of
# RUNBOOK.md one at a time. The play has a single host, the cluster, and delegates each step, so
# forks, strategies and --limit cannot change the order.
#
#   ansible-playbook -i inventory.yml hosts.yml -e cluster=CLUSTER [--check]
#
#   --check             Copies the scripts to the hosts and prints "runbook.sh plan" for each step.
#                       Changes nothing else.
#   from_line, to_line  Runs only these steps. After a failure, the message has the next from_line.
#   confirm             Manual steps that you have done and that a host cannot check, by number or
#                       name: -e confirm=10,check-network
#   allow_reference     In a move of the whole cluster, references to an old address that may remain:
#                       -e allow_reference=hosts,node:worker3
#   address_tasks       A file with your tasks for changing an address. See tasks/address.yml.
- name: Give one cluster its new addresses
  hosts: "{{ cluster | default('clusters') }}"
  gather_facts: false
  vars:
    node: "{{ host }}@{{ inventory_hostname }}"
    remote_copy: /root/etcd-renumber/{{ digest }}
    folder: "{{ remote_copy }}/{{ inventory_hostname }}/{{ hostvars[node].part }}"
    numbers: "{{ range(from_line | default(1) | int, to_line | default(lines | length) | int + 1) | list }}"
    # A step that stops a rollback timer directly follows the step that has armed it, whatever to_line is.
    chosen: >-
      {{ (lines | selectattr('number', 'in', numbers) | list + lines | selectattr('starts_at', 'in', numbers) | list)
         | unique | sort(attribute='starts_at,number') }}
    allowed: "{{ [allow_reference | default([])] | flatten | join(' ') | replace(',', ' ') | split }}"
    runbook_options: "{{ ['--allow-reference'] | product(allowed) | flatten }}"
    confirmed: "{{ [confirm | default([])] | flatten | join(' ') | replace(',', ' ') | split }}"
    earlier_manual_steps: >-
      {{ lines[: from_line | default(1) | int - 1] | selectattr('kind', 'eq', 'manual')
         | rejectattr('what', 'in', confirmed) | rejectattr('number', 'in', confirmed | map('int') | list) }}
    host_names: "{{ (earlier_manual_steps + chosen) | map(attribute='host') | unique }}"
  tasks:
    - name: Require exactly one cluster
      ansible.builtin.assert:
        that: cluster | default('') | string == inventory_hostname
        fail_msg: Name one cluster, with -e cluster=CLUSTER.
        quiet: true

    - name: Read its steps
      ansible.builtin.include_vars: changes/{{ inventory_hostname }}.yml

    - name: Refuse a restore
      ansible.builtin.assert:
        that: not needs_snapshot
        fail_msg: A restore copies a database between hosts. Use clusters.yml, or follow RUNBOOK.md.
        quiet: true

    - name: Refuse step numbers that do not exist
      ansible.builtin.assert:
        that: 1 <= from_line | default(1) | int <= to_line | default(lines | length) | int <= lines | length
        fail_msg: from_line and to_line are numbers from 1 to {{ lines | length }}.
        quiet: true

    - name: Connect to each host and copy its scripts
      ansible.builtin.include_tasks: tasks/host.yml
      loop: "{{ host_names }}"
      loop_control:
        loop_var: host

    - name: Refuse to skip a manual step
      ansible.builtin.include_tasks: tasks/earlier_manual.yml
      loop: "{{ earlier_manual_steps }}"
      loop_control:
        loop_var: line
      vars:
        host: "{{ line.host }}"
      when: not ansible_check_mode

    - name: Run the steps in order
      block:
        - name: Run each step
          ansible.builtin.include_tasks: tasks/{{ line.kind }}.yml
          loop: "{{ chosen }}"
          loop_control:
            loop_var: line
          vars:
            host: "{{ line.host }}"
            title: "{{ line.number }}, {{ line.what }} on {{ line.host }}"
      always:
        - name: Fetch the journals
          ansible.builtin.fetch:
            src: "{{ state_folder }}/{{ item.1 }}"
            dest: "{{ playbook_dir }}/fetched/{{ inventory_hostname }}/{{ digest }}/hosts/{{ item.0 }}/"
            flat: true
            fail_on_missing: false
          loop: "{{ host_names | product(['journal.jsonl', 'before.txt']) }}"
          delegate_to: "{{ item.0 }}@{{ inventory_hostname }}"
          become: true
          changed_when: false
          when: not ansible_check_mode
