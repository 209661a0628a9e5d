---
# Before the first step: finds the address on which a host answers, and copies its scripts to it.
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
