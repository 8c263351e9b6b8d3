---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.21.0
  name: tombstones.tripod.dev
spec:
  group: tripod.dev
  names:
    kind: Tombstone
    listKind: TombstoneList
    plural: tombstones
    shortNames:
    - tomb
    singular: tombstone
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.object.kind
      name: Kind
      type: string
    - jsonPath: .spec.object.name
      name: Object
      type: string
    - jsonPath: .spec.clusters
      name: Clusters
      type: string
    - jsonPath: .status.acknowledged
      name: Done
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          Tombstone is the committed order to delete one object in named clusters.
          It is the only thing an applier deletes for (invariant I3). Placement makes
          it when a template or a decision goes; it ends when every cluster has
          acknowledged it.
        properties:
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this representation of an object.
              Servers should convert recognized schemas to the latest internal value, and
              may reject unrecognized values.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
            type: string
          kind:
            description: |-
              Kind is a string value representing the REST resource this object represents.
              Servers may infer this from the endpoint the client submits requests to.
              Cannot be updated.
              In CamelCase.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
            type: string
          metadata:
            type: object
          spec:
            description: Spec is the order.
            properties:
              clusters:
                description: Clusters are those in which it is deleted.
                items:
                  type: string
                type: array
              data:
                description: |-
                  Data is Delete when a person asked that the object be deleted also if it holds
                  data or was in the cluster before. Otherwise the cluster's agent leaves it there.
                enum:
                - Keep
                - Delete
                type: string
              namespaceUID:
                description: |-
                  NamespaceUID is that of the placement's namespace. With it, nothing is deleted in a
                  cluster's namespace that is not lent to that namespace.
                maxLength: 63
                type: string
              object:
                description: Object is to be deleted.
                properties:
                  apiVersion:
                    description: APIVersion is the object's group and version.
                    type: string
                  kind:
                    description: Kind is the object's kind.
                    type: string
                  name:
                    description: Name is the object's name.
                    type: string
                  namespace:
                    description: Namespace is empty for an object of the whole cluster.
                    type: string
                required:
                - apiVersion
                - kind
                - name
                type: object
              placement:
                description: Placement is the one that placed the object.
                type: string
              reason:
                description: Reason is for people.
                maxLength: 1024
                type: string
              revision:
                description: |-
                  Revision orders the tombstone among the decisions: newer than the one that
                  placed the object, older than the next.
                format: int64
                type: integer
            required:
            - clusters
            - object
            type: object
            x-kubernetes-validations:
            - message: 'a tombstone is immutable: make another'
              rule: self == oldSelf
          status:
            description: Status says which clusters have carried it out.
            properties:
              acknowledged:
                description: Acknowledged are the clusters that have carried the order
                  out.
                items:
                  type: string
                type: array
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
