# The kinds of csi-addons, with the fields that the lab's storage serves.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: volumereplications.replication.storage.openshift.io}
spec:
  group: replication.storage.openshift.io
  scope: Namespaced
  names: {kind: VolumeReplication, plural: volumereplications, shortNames: [vr]}
  versions:
  - name: v1alpha1
    served: true
    storage: true
    subresources: {status: {}}
    schema:
      openAPIV3Schema:
        type: object
        properties:
          status: {type: object, x-kubernetes-preserve-unknown-fields: true}
          spec:
            type: object
            required: [replicationState, autoResync, volumeReplicationClass, dataSource]
            properties:
              replicationState: {type: string, enum: [primary, secondary, resync]}
              autoResync: {type: boolean, default: false}
              volumeReplicationClass: {type: string}
              dataSource: {type: object, x-kubernetes-preserve-unknown-fields: true}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: volumegroupreplications.replication.storage.openshift.io}
spec:
  group: replication.storage.openshift.io
  scope: Namespaced
  names: {kind: VolumeGroupReplication, plural: volumegroupreplications, shortNames: [vgr]}
  versions:
  - name: v1alpha1
    served: true
    storage: true
    subresources: {status: {}}
    schema:
      openAPIV3Schema:
        type: object
        properties:
          status: {type: object, x-kubernetes-preserve-unknown-fields: true}
          spec:
            type: object
            required: [replicationState, autoResync, volumeGroupReplicationClassName, source]
            properties:
              replicationState: {type: string, enum: [primary, secondary, resync]}
              autoResync: {type: boolean, default: false}
              volumeReplicationClassName: {type: string}
              volumeGroupReplicationClassName: {type: string}
              source: {type: object, x-kubernetes-preserve-unknown-fields: true}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: volumereplicationclasses.replication.storage.openshift.io}
spec:
  group: replication.storage.openshift.io
  scope: Cluster
  names: {kind: VolumeReplicationClass, plural: volumereplicationclasses}
  versions:
  - name: v1alpha1
    served: true
    storage: true
    subresources: {status: {}}
    schema:
      openAPIV3Schema:
        type: object
        properties:
          status: {type: object, x-kubernetes-preserve-unknown-fields: true}
          spec:
            type: object
            required: [provisioner]
            properties:
              provisioner: {type: string}
              parameters: {type: object, additionalProperties: {type: string}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: volumegroupreplicationclasses.replication.storage.openshift.io}
spec:
  group: replication.storage.openshift.io
  scope: Cluster
  names: {kind: VolumeGroupReplicationClass, plural: volumegroupreplicationclasses}
  versions:
  - name: v1alpha1
    served: true
    storage: true
    subresources: {status: {}}
    schema:
      openAPIV3Schema:
        type: object
        properties:
          status: {type: object, x-kubernetes-preserve-unknown-fields: true}
          spec:
            type: object
            required: [provisioner]
            properties:
              provisioner: {type: string}
              parameters: {type: object, additionalProperties: {type: string}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: networkfences.csiaddons.openshift.io}
spec:
  group: csiaddons.openshift.io
  scope: Cluster
  names: {kind: NetworkFence, plural: networkfences}
  versions:
  - name: v1alpha1
    served: true
    storage: true
    subresources: {status: {}}
    schema:
      openAPIV3Schema:
        type: object
        properties:
          status: {type: object, x-kubernetes-preserve-unknown-fields: true}
          spec:
            type: object
            required: [cidrs]
            properties:
              driver: {type: string}
              networkFenceClassName: {type: string}
              fenceState: {type: string, enum: [Fenced, Unfenced], default: Fenced}
              cidrs: {type: array, items: {type: string}}
