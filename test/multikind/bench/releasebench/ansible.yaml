# The peer on hosts: HAProxy in front of them, and a playbook that returns one host after another to an unpacked version.
apiVersion: v1
kind: ConfigMap
metadata: {name: ansible, namespace: {{.Namespace}}}
data:
  known_hosts: {{printf "%q" .KnownHosts}}
  haproxy.cfg: |
    global
      stats socket /tmp/admin.sock level admin
    listen shop
      mode http
      bind :8080
      timeout connect 3s
      timeout client 1m
      timeout server 1m
{{- range .Addresses}}
      server {{.}} {{.}}:8080
{{- end}}
  playbook.yaml: |
    - hosts: all
      serial: 1
      gather_facts: false
      vars:
        ansible_user: deploy
        ansible_python_interpreter: /usr/bin/python3
        ansible_pipelining: true
        ansible_ssh_common_args: -i /key/ssh-privatekey -o UserKnownHostsFile=/peer/known_hosts
        haproxy: python3 -c 'import socket,sys; s=socket.socket(socket.AF_UNIX); s.connect("/tmp/admin.sock"); s.send(sys.argv[1].encode()+b"\n"); s.recv(9)'
      tasks:
      - {delegate_to: localhost, command: "{{`{{ haproxy }} 'set server shop/{{ inventory_hostname }} state drain'`}}"}
      - pause: {seconds: 1}
      - file: {state: link, src: "releases/{{`{{ digest }}`}}", dest: /opt/shop/current}
      - command: sudo -n systemctl restart shop.service
      - {uri: {url: "http://localhost:8080/"}, register: health, until: health.status == 200, retries: 120, delay: 1}
      - {delegate_to: localhost, command: "{{`{{ haproxy }} 'set server shop/{{ inventory_hostname }} state ready'`}}"}
---
apiVersion: v1
kind: Pod
metadata: {name: ansible, namespace: {{.Namespace}}}
spec:
  securityContext: {fsGroup: 65534}
  terminationGracePeriodSeconds: 0
  containers:
  - name: ansible
    image: {{.Image}}
    command: [haproxy, -W, -db, -f, /peer/haproxy.cfg]
    env: [{name: HOME, value: /tmp}, {name: LC_ALL, value: C.UTF-8}, {name: ANSIBLE_REMOTE_TMP, value: /tmp/ansible}]
    ports: [{containerPort: 8080, hostPort: {{.Port}}}]
    resources: {requests: {cpu: 100m}}
    volumeMounts: [{name: peer, mountPath: /peer}, {name: key, mountPath: /key}, {name: work, mountPath: /tmp}]
  volumes:
  - {name: peer, configMap: {name: ansible}}
  - {name: key, secret: {secretName: host-key, defaultMode: 288}}
  - {name: work, emptyDir: {}}
