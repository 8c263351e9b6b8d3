apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
address: {{.Address}}
authentication:
  anonymous: {enabled: false}
  webhook: {enabled: true}
  x509: {clientCAFile: /var/lib/kubernetes/pki/ca.crt}
authorization: {mode: Webhook}
tlsCertFile: /var/lib/kubernetes/pki/kubelet-serving.crt
tlsPrivateKeyFile: /var/lib/kubernetes/pki/kubelet-serving.key
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
cgroupDriver: cgroupfs
{{- if .NoPodLimits}}
cgroupsPerQOS: false
enforceNodeAllocatable: []
{{- else}}
cgroupRoot: /{{.Cgroup}}
{{- end}}
volumePluginDir: /var/lib/kubelet/volume-plugins
failCgroupV1: false
failSwapOn: false
clusterDNS: ["{{.DNSAddress}}"]
clusterDomain: cluster.local
resolvConf: /var/lib/kubernetes/resolv.conf
maxPods: 250
{{- if .Workers}}
registerWithTaints: [{key: node-role.kubernetes.io/control-plane, effect: NoSchedule}]
{{- end}}
# Images come from the lab, not from a registry: what is removed cannot be pulled again.
imageGCHighThresholdPercent: 100
imageGCLowThresholdPercent: 99
evictionHard: {memory.available: 100Mi, nodefs.available: 200Mi, imagefs.available: 200Mi}
containerLogMaxSize: 10Mi
logging: {verbosity: 1}
