# The module raw needs neither Python nor free space on the host, so a rollback works on a full disk.
- hosts: all
  gather_facts: false
  vars:
    script: "sh -c {{ lookup('file', 'host.sh') | quote }} host.sh"
    arguments: "{{ [directory, unit, digest, pod, attempt, kilobytes] | map('quote') | join(' ') }}"
  tasks:
  - name: Check the host
    raw: "{{ script }} prepare {{ arguments }}"
    register: prepared
  - name: Upload the artifact
    when: "'state: missing' in prepared.stdout"
    vars: {ansible_remote_tmp: "{{ directory }}/incoming/.ansible"}
    copy: {src: /artifact.tar.gz, dest: "{{ directory }}/incoming/artifact.tar.gz", mode: "0600"}
  - when: "'state: running' not in prepared.stdout"
    block:
    - import_tasks: before-restart.yaml
    - name: Switch to the version and restart the unit
      raw: "{{ script }} activate {{ arguments }}"
  - name: Wait for the application
    delegate_to: localhost
    raw: python3 /chart/installer.py await-health
  - import_tasks: after-restart.yaml
