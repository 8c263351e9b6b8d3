- hosts: all
  gather_facts: false
  vars: {ansible_remote_tmp: "{{ directory }}/incoming/.ansible"}
  tasks:
  - name: Upload the artifact
    copy: {src: /artifact.tar.gz, dest: "{{ directory }}/incoming/artifact.tar.gz", mode: "0600"}
