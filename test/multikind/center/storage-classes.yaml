apiVersion: storage.k8s.io/v1
kind: CSIDriver
# The driver mounts each volume directly into its pod.
metadata: {name: btrfs.lab.tripod.dev, annotations: {tripod.dev/flushes-with-pod: "true"}}
spec: {attachRequired: false, fsGroupPolicy: File}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: btrfs}
provisioner: btrfs.lab.tripod.dev
# A secondary's claim has no pod, and must be bound all the same.
volumeBindingMode: Immediate
---
apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshotClass
metadata:
  name: btrfs
  labels: {velero.io/csi-volumesnapshot-class: "true"}
  annotations: {snapshot.storage.kubernetes.io/is-default-class: "true"}
driver: btrfs.lab.tripod.dev
deletionPolicy: Delete
---
apiVersion: replication.storage.openshift.io/v1alpha1
kind: VolumeReplicationClass
metadata: {name: btrfs}
spec: {provisioner: btrfs.lab.tripod.dev, parameters: {schedulingInterval: 1s}}
---
apiVersion: replication.storage.openshift.io/v1alpha1
kind: VolumeGroupReplicationClass
metadata: {name: btrfs}
spec: {provisioner: btrfs.lab.tripod.dev}
