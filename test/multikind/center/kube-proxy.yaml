apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
mode: nftables
hostnameOverride: {{.Name}}
clientConnection: {kubeconfig: /var/lib/kubernetes/proxy.kubeconfig}
clusterCIDR: {{.PodCIDR}}
healthzBindAddress: {{.Address}}:10256
metricsBindAddress: 127.0.0.1:10249
conntrack: {maxPerCore: 0, min: 0}
