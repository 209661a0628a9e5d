"""The command and the site-specific tasks with which tests run the exported Ansible playbooks."""

from __future__ import annotations

PLAY = ("ansible-playbook", "-i", "fleet/inventory.yml")
ADDRESS_TASKS = """---
- name: Change it
  ansible.builtin.command: ip address {{ 'add ' ~ new if line.what == 'add' else 'del ' ~ old }}/24 dev eth0
  delegate_to: "{{ node }}"
  become: true
"""
