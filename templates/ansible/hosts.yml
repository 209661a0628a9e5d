---
# One cluster, for sites where Ansible alone has the keys of its hosts: the lines of its RUNBOOK.md, one after another.
# The play has one host, the cluster, and delegates each line. So no forks, strategy or --limit can change their order.
#
#   ansible-playbook -i inventory.yml hosts.yml -e cluster=CLUSTER [--check]
#
#   --check             copies the scripts to the hosts, and shows `runbook.sh plan` of each line. Changes nothing else
#   from_line, to_line  these lines only. A failure says with which one to go on
#   address_tasks       a file of your tasks that change an address, see tasks/address.yml
- name: Give one cluster its new addresses
  hosts: "{{ cluster | default('clusters') }}"
  gather_facts: false
  vars:
    node: "{{ host }}@{{ inventory_hostname }}"
    copy_there: /root/etcd-renumber/{{ digest }}
    folder: "{{ copy_there }}/{{ inventory_hostname }}/{{ hostvars[node].part }}"
    chosen: "{{ lines[from_line | default(1) | int - 1 : to_line | default(lines | length) | int] }}"
    host_names: "{{ chosen | map(attribute='host') | unique }}"
  tasks:
    - name: Ask for one cluster
      ansible.builtin.assert:
        that: cluster | default('') | string == inventory_hostname
        fail_msg: Name one cluster, with -e cluster=CLUSTER.
        quiet: true

    - name: Read its order
      ansible.builtin.include_vars: changes/{{ inventory_hostname }}.yml

    - name: Refuse a restore
      ansible.builtin.assert:
        that: not needs_snapshot
        fail_msg: A restore carries a database from host to host. Use clusters.yml, or go by RUNBOOK.md.
        quiet: true

    - name: Refuse lines that the order does not have
      ansible.builtin.assert:
        that: 1 <= from_line | default(1) | int <= to_line | default(lines | length) | int <= lines | length
        fail_msg: from_line and to_line are numbers from 1 to {{ lines | length }}.
        quiet: true

    - name: Find each host, and bring it its scripts
      ansible.builtin.include_tasks: tasks/host.yml
      loop: "{{ host_names }}"
      loop_control:
        loop_var: host

    - name: Go by the order
      block:
        - name: Carry out each line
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
