---
# Before the first line: where a host answers, and its part of the change folder.
- name: Prepare a host
  delegate_to: "{{ node }}"
  become: true
  check_mode: false
  block:
    - name: Try the first address of {{ host }}
      ansible.builtin.ping:
      ignore_unreachable: true
      register: answer

    - name: Take its later address, where the first one is gone
      ansible.builtin.set_fact:
        ansible_host: "{{ hostvars[node].later_host }}"
      delegate_facts: true
      when: answer is unreachable

    - name: Make the place of its scripts
      ansible.builtin.file:
        path: "{{ copy_there }}"
        state: directory
        mode: "0700"

    - name: Unpack them
      ansible.builtin.unarchive:
        src: changes/{{ inventory_hostname }}.tar.gz
        dest: "{{ copy_there }}"
        include: ["{{ inventory_hostname }}/{{ hostvars[node].part }}"]

    - name: Compare them with the inventory
      ansible.builtin.command:
        cmd: sha256sum --quiet --check - SHA256SUMS
        stdin: "{{ hostvars[node].sha256 }}  SHA256SUMS"
        chdir: "{{ folder }}"
      changed_when: false
