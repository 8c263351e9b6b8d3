---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.21.0
  name: placementslices.tripod.dev
spec:
  group: tripod.dev
  names:
    kind: PlacementSlice
    listKind: PlacementSliceList
    plural: placementslices
    singular: placementslice
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.placement
      name: Placement
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          PlacementSlice goes on with status.placed of a placement with many templates. The hub keeps
          slices in tripod-system, so that they outlive the deletion of the placement's namespace.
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
            description: Spec is written by the hub.
            properties:
              placed:
                description: Placed is as in the placement's status.
                items:
                  description: |-
                    PlacedTemplate is a template that a placement covers. Its content is not decided: it goes to
                    the clusters as it changes.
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
                    replaces:
                      description: |-
                        Replaces orders the deletion of an object that an earlier template of this name has made,
                        as a tombstone would.
                      type: boolean
                    replicas:
                      description: Replicas is the template's number that the shares
                        were made from, where they are divided.
                      format: int32
                      type: integer
                    since:
                      description: |-
                        Since is the revision of the decision that took the template in, or changed its share of
                        replicas. The entry counts once status.revision has reached it.
                      format: int64
                      type: integer
                    uid:
                      description: UID is the template's.
                      type: string
                    whenRemoved:
                      description: WhenRemoved is what the template says by an annotation.
                      enum:
                      - Keep
                      - Delete
                      type: string
                  required:
                  - apiVersion
                  - kind
                  - name
                  type: object
                maxItems: 100
                type: array
              placement:
                description: Placement is NAMESPACE/NAME.
                type: string
              placementUID:
                description: PlacementUID tells Placement from others of its name.
                type: string
            required:
            - placement
            - placementUID
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources: {}
