---
# A phase that arms a rollback timer on its host, or the next one, which stops that timer.
# Both run over new connections to the new address, as proof that the host can be reached there.
- name: Use the new address
  ansible.builtin.set_fact:
    ansible_host: "{{ hostvars[node].later_host }}"
  delegate_to: "{{ node }}"
  delegate_facts: true
  when: not ansible_check_mode

- name: Run a phase over new connections
  vars:
    ansible_control_path: none
  block:
    - name: Wait for a connection; a host that is cut off rolls itself back in about two minutes
      ansible.builtin.wait_for_connection:
        timeout: 900
      delegate_to: "{{ node }}"
      register: connected
      ignore_errors: true # the next task fails instead, and prints how to continue
      when: not ansible_check_mode

    - name: Stop if the host cannot be reached
      ansible.builtin.fail:
        msg: "{{ host }} does not answer. To continue, add: -e from_line={{ line.starts_at }} [unreachable]"
      when: connected is failed

    - name: Run the phase
      ansible.builtin.include_tasks: phase.yml
