---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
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
          Tombstone is a committed request to delete one object in the listed clusters. An agent deletes a placed object only
          for a tombstone. The hub creates one when a template is removed or a cluster is deselected, and removes it when every
          cluster has acknowledged it.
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
            description: Spec identifies the object to delete.
            properties:
              clusters:
                description: Clusters lists the clusters in which to delete it.
                items:
                  type: string
                type: array
              data:
                description: |-
                  Data is Delete if a user requested the deletion even of an object that holds data or was adopted. Otherwise the
                  cluster's agent keeps such an object.
                enum:
                - Keep
                - Delete
                type: string
              namespaceUID:
                description: |-
                  NamespaceUID is the UID of the Placement's namespace. If it is set, the object is deleted only where the
                  cluster's namespace is opted in to that hub namespace.
                maxLength: 63
                type: string
              object:
                description: Object is the object to delete.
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
                    description: Namespace is the object's namespace. It is empty
                      for a cluster-scoped object.
                    type: string
                required:
                - apiVersion
                - kind
                - name
                type: object
              placement:
                description: Placement is the Placement that placed the object.
                type: string
              reason:
                description: Reason explains why the object is deleted.
                maxLength: 1024
                type: string
              revision:
                description: |-
                  Revision is higher than the revision of the decision that placed the object, and lower than that of the next
                  decision.
                format: int64
                type: integer
            required:
            - clusters
            - object
            type: object
            x-kubernetes-validations:
            - message: 'a Tombstone is immutable: create another one'
              rule: self == oldSelf
          status:
            description: Status lists the clusters that have processed the tombstone.
            properties:
              acknowledged:
                description: Acknowledged lists the clusters that have processed the
                  tombstone.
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
