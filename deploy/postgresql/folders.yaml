# A storage class for the lab: each claim gets a folder of the node, which only root may enter.
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: folders}
provisioner: kubernetes.io/host-path
