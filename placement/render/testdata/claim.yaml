apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data
  namespace: pay
  finalizers: [kubernetes.io/pvc-protection]
  annotations: {volume.kubernetes.io/selected-node: n-1, pv.kubernetes.io/bind-completed: "yes", pv.kubernetes.io/bound-by-controller: "yes"}
spec: {volumeName: pv-1, accessModes: [ReadWriteOnce]}
status: {phase: Bound}
