---
# Before the first step: finds the address on which a host answers, and copies its scripts to it.
- name: Extend your ssh options
  check_mode: false
  vars:
    common_args: >-
      {{ hostvars[node].ansible_ssh_common_args
         | default(lookup('config', 'ssh_common_args', plugin_type='connection', plugin_name='ssh'), true) | default('', true) }}
    ssh_args: >-
      {{ hostvars[node].ansible_ssh_args
         | default(lookup('config', 'ssh_args', plugin_type='connection', plugin_name='ssh')) | default('', true) }}
    ssh_port: >-
      {{ hostvars[node].ansible_ssh_port | default(hostvars[node].ansible_port)
         | default(lookup('config', 'port', plugin_type='connection', plugin_name='ssh')) | default('', true) }}
  block:
    - name: Read the ssh configuration for {{ host }}
      ansible.builtin.command:
        cmd: ssh -G {{ ssh_args }} {{ '-p ' ~ ssh_port if ssh_port else '' }} {{ common_args }} -- {{ hostvars[node].host_key_of | quote }}
        expand_argument_vars: false
      delegate_to: localhost
      become: false
      register: ssh_config
      changed_when: false
      failed_when: false
      when: hostvars[node].host_key_of is defined

    # ssh stores a key as [HOST]:PORT unless the port is 22, but looks an alias up without a port.
    # It uses the first value of an option, so your own options take precedence.
    - name: Accept the known host key on the new address too
      ansible.builtin.set_fact:
        ansible_ssh_common_args: >-
          {{ common_args }} -o ServerAliveInterval=5
          {{ '-o HostKeyAlias=' ~ key_name | quote if hostvars[node].host_key_of is defined else '' }}
      vars:
        found: "{{ dict(ssh_config.stdout_lines | default([]) | select('search', ' ') | map('split', ' ', 1)) }}"
        address: "{{ found.hostname | default(hostvars[node].host_key_of) }}"
        key_name: >-
          {{ found.hostkeyalias | default(address if found.port | default(22) | int == 22 else '[' ~ address ~ ']:' ~ found.port) }}
      delegate_to: "{{ node }}"
      delegate_facts: true

- name: Prepare a host
  delegate_to: "{{ node }}"
  become: true
  check_mode: false
  block:
    - name: Try the first address of {{ host }}
      ansible.builtin.ping:
      ignore_unreachable: true
      register: answer

    - name: Use the new address if the first one does not answer
      ansible.builtin.set_fact:
        ansible_host: "{{ hostvars[node].later_host }}"
      delegate_facts: true
      when: answer is unreachable

    - name: Create the directory for the scripts
      ansible.builtin.file:
        path: "{{ remote_copy }}"
        state: directory
        mode: "0700"

    - name: Unpack the scripts
      ansible.builtin.unarchive:
        src: changes/{{ inventory_hostname }}.tar.gz
        dest: "{{ remote_copy }}"
        include: ["{{ inventory_hostname }}/{{ hostvars[node].part }}"]

    - name: Verify the checksums of the scripts
      ansible.builtin.command:
        cmd: sha256sum --quiet --check - SHA256SUMS
        stdin: "{{ hostvars[node].sha256 }}  SHA256SUMS"
        chdir: "{{ folder }}"
      changed_when: false
