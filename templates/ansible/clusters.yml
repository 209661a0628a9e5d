---
# Many clusters, in waves. Each host of this play is one cluster: its jump host carries out `run.sh apply --yes`.
# After a cluster that fails no further wave begins. Run it again to go on: lines that are done are left out.
#
#   ansible-playbook -i inventory.yml clusters.yml [--check] [--limit CLUSTER,...]
#
#   --check      copies the folder to the jump host, and shows which lines are open. Changes no cluster
#   jump_host    where run.sh runs: in group_vars/clusters.yml or host_vars/CLUSTER.yml. Default: localhost
#   waves        how many at once, the last number until the end: -e '{"waves": [1, 5, 20]}' --forks 20
#   run_options  for run.sh: -e '{"run_options": "--to 3"}'
- name: Give clusters their new addresses
  hosts: clusters
  serial: "{{ waves | default([1, 5]) }}"
  strategy: linear # free does not stop at a failure
  any_errors_fatal: true
  gather_facts: false
  vars:
    folder: "{{ copy_there.path }}/{{ inventory_hostname }}"
    fetched: "{{ playbook_dir }}/fetched/{{ inventory_hostname }}/{{ digest }}"
  tasks:
    - name: Refuse a slice of the inventory
      ansible.builtin.assert:
        that: groups.clusters | length == cluster_count
        fail_msg: A failure would not stop the other slices. Set job slicing to 1, and choose clusters with --limit.
        quiet: true

    - name: Bring the change folder to the jump host
      check_mode: false
      block:
        - name: Make its place
          ansible.builtin.file:
            path: ~/etcd-renumber/{{ digest }}
            state: directory
            mode: "0700"
          register: copy_there

        - name: Unpack it
          ansible.builtin.unarchive:
            src: changes/{{ inventory_hostname }}.tar.gz
            dest: "{{ copy_there.path }}"

        - name: Compare it with the inventory
          ansible.builtin.command:
            cmd: sha256sum --quiet --check - SHA256SUMS
            stdin: "{{ sha256 }}  SHA256SUMS"
            chdir: "{{ folder }}"
          changed_when: false

    - name: Check signatures and the way to each host, by an apply of no line; then ask for the order
      ansible.builtin.shell:
        cmd: bash run.sh apply {{ run_options | default('') }} --from 999999 >&2 && bash run.sh {{ run_options | default('') }}
        chdir: "{{ folder }}"
      check_mode: false
      register: asked
      changed_when: false
      when: ansible_check_mode

    - name: Show the order
      ansible.builtin.debug:
        var: asked.stdout_lines
      when: ansible_check_mode

    - name: End here with --check
      ansible.builtin.meta: end_host
      when: ansible_check_mode

    - name: Write down that it begins, in case the jump host is lost
      ansible.builtin.lineinfile:
        path: "{{ fetched }}/run.log"
        line: "run.sh: was started, and its end was not seen: it may still run"
        create: true
        mode: "0644"
      delegate_to: localhost
      changed_when: false

    - name: Run run.sh, unless that of an earlier job still runs
      ansible.builtin.command:
        cmd: flock --verbose --nonblock --close ../lock bash run.sh apply --yes {{ run_options | default('') }}
        chdir: "{{ folder }}"
      async: 86400 # it outlives a lost connection
      poll: 5
      register: ran
      changed_when: "'== line' in ran.stdout | default('')"
      failed_when: false # the last task fails, once the evidence is here

    - name: Keep the evidence
      block:
        - name: Pack it
          ansible.builtin.shell:
            cmd: mkdir -p evidence/{{ digest }} && tar -czf ../evidence.tar.gz -C evidence/{{ digest }} .
            chdir: "{{ folder }}"
          changed_when: false

        - name: Fetch it
          ansible.builtin.fetch:
            src: "{{ copy_there.path }}/evidence.tar.gz"
            dest: "{{ fetched }}/"
            flat: true
          changed_when: false

        - name: Write down what run.sh said
          ansible.builtin.copy:
            content: "{{ ran.stdout | default('') }}\n{{ ran.stderr | default('') }}\n"
            dest: "{{ fetched }}/run.log"
            mode: "0644"
          delegate_to: localhost
          changed_when: false

    - name: Stop where it has failed
      ansible.builtin.fail:
        msg: "{{ ran.stderr | default(ran.msg, true) | trim }} (all of it: {{ fetched }}/run.log)"
      when: ran.rc | default(1) != 0
