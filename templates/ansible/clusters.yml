---
# Changes many clusters, in waves. Each host of this play is one cluster, whose jump host runs
# "run.sh apply --yes". If a cluster fails, no further wave starts. Run the playbook again to
# continue: completed steps are not repeated.
#
#   ansible-playbook -i inventory.yml clusters.yml [--check] [--limit CLUSTER,...]
#
#   --check      Copies the folder to the jump host and lists the open steps. Changes no cluster.
#   jump_host    Where run.sh runs. Set it in group_vars/clusters.yml or host_vars/CLUSTER.yml.
#                The default is localhost.
#   waves        How many clusters change at once. The last number applies to all remaining waves:
#                -e '{"waves": [1, 5, 20]}' --forks 20
#   confirm      Manual steps that you have done and that a host cannot check: -e confirm=check-balancers
#   run_options  Options for run.sh: -e '{"run_options": "--to 3"}'
#
# run.sh waits at each manual step, and Ansible cannot show that. Watch for lines with "NOW:" on the
# jump host:  tail -F ~/etcd-renumber/*/progress.log
- name: Give clusters their new addresses
  hosts: clusters
  serial: "{{ waves | default([1, 5]) }}"
  strategy: linear # "free" does not stop at a failure
  any_errors_fatal: true
  gather_facts: false
  vars:
    folder: "{{ remote_copy.path }}/{{ inventory_hostname }}"
    fetched: "{{ playbook_dir }}/fetched/{{ inventory_hostname }}/{{ digest }}"
    confirmed: "{{ [confirm | default([])] | flatten | join(' ') | replace(',', ' ') | split }}"
    confirm_options: "{{ confirmed | map('quote') | map('regex_replace', '^', '--confirm ') | join(' ') }}"
    options: "{{ run_options | default('') }} {{ confirm_options if has_manual_steps else '' }}"
  tasks:
    - name: Refuse a slice of the inventory
      ansible.builtin.assert:
        that: groups.clusters | length == cluster_count
        fail_msg: A failure would not stop the other slices. Set job slicing to 1, and choose clusters with --limit.
        quiet: true

    - name: Copy the change folder to the jump host
      check_mode: false
      block:
        - name: Create the directory
          ansible.builtin.file:
            path: ~/etcd-renumber/{{ digest }}
            state: directory
            mode: "0700"
          register: remote_copy

        - name: Unpack the folder
          ansible.builtin.unarchive:
            src: changes/{{ inventory_hostname }}.tar.gz
            dest: "{{ remote_copy.path }}"

        - name: Verify the checksums
          ansible.builtin.command:
            cmd: sha256sum --quiet --check - SHA256SUMS
            stdin: "{{ sha256 }}  SHA256SUMS"
            chdir: "{{ folder }}"
          changed_when: false

    # An apply that selects no step still checks the signatures and connects to every host.
    - name: Check the signatures and the connections, and list the steps
      ansible.builtin.shell:
        cmd: bash run.sh apply {{ options }} --from 999999 >&2 && bash run.sh {{ options }}
        chdir: "{{ folder }}"
      check_mode: false
      register: listing
      changed_when: false
      when: ansible_check_mode

    - name: Print the steps
      ansible.builtin.debug:
        var: listing.stdout_lines
      when: ansible_check_mode

    - name: Stop here with --check
      ansible.builtin.meta: end_host
      when: ansible_check_mode

    - name: Record the start, in case the jump host is lost
      ansible.builtin.lineinfile:
        path: "{{ fetched }}/run.log"
        line: "run.sh: it was started and may still be running [result-unknown]"
        create: true
        mode: "0644"
      delegate_to: localhost
      changed_when: false

    - name: Run run.sh, unless an earlier job is still running it
      ansible.builtin.command:
        cmd: >-
          flock --verbose --nonblock --close ../lock
          bash -o pipefail -c 'bash run.sh "$@" | tee -a ../progress.log' - apply --yes {{ options }}
        chdir: "{{ folder }}"
      async: 86400 # run.sh continues if the connection is lost
      poll: 5
      register: ran
      changed_when: ran.stdout | default('') is search('(?m)^== (Stage|Step|line) ') # older: Step, line
      failed_when: false # the last task fails instead, after the evidence is fetched

    - name: Keep the evidence
      block:
        - name: Pack the evidence
          ansible.builtin.shell:
            cmd: mkdir -p evidence/{{ digest }} && tar -czf ../evidence.tar.gz -C evidence/{{ digest }} .
            chdir: "{{ folder }}"
          changed_when: false

        - name: Fetch the evidence
          ansible.builtin.fetch:
            src: "{{ remote_copy.path }}/evidence.tar.gz"
            dest: "{{ fetched }}/"
            flat: true
          changed_when: false

        - name: Save the output of run.sh
          ansible.builtin.copy:
            content: |
              {{ ran.stdout | default('') }}
              {{ ran.stderr | default('') }}
              exit_status={{ ran.rc | default(1) }}
            dest: "{{ fetched }}/run.log"
            mode: "0644"
          delegate_to: localhost
          changed_when: false

    - name: Stop if run.sh has failed
      ansible.builtin.fail:
        msg: "{{ ran.stderr | default(ran.msg, true) | trim }} (full output: {{ fetched }}/run.log)"
      when: ran.rc | default(1) != 0
