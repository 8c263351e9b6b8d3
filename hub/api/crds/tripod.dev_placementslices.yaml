---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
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
          PlacementSlice continues status.placed for a Placement with many templates. The hub keeps slices in tripod-system, so
          that they survive the deletion of the Placement's namespace.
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
                description: Placed lists templates in the same format as the Placement's
                  status.placed.
                items:
                  description: |-
                    PlacedTemplate is a template that a Placement covers. Changes to its content reach the clusters without a new
                    scheduling decision.
                  properties:
                    apiVersion:
                      description: APIVersion is the object's group and version.
                      type: string
                    bounds:
                      description: Bounds replaces the bounds of an autoscaler in
                        the revisions, so that changing them needs no release.
                      properties:
                        maxReplicas:
                          description: MaxReplicas is the upper bound.
                          format: int32
                          type: integer
                        minReplicas:
                          description: MinReplicas is the lower bound.
                          format: int32
                          type: integer
                      required:
                      - maxReplicas
                      - minReplicas
                      type: object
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
                    replaces:
                      description: |-
                        Replaces is true if the object created from an earlier template of the same name must be deleted, as a tombstone
                        would request.
                      type: boolean
                    replicas:
                      description: Replicas is the template's replica count from which
                        the shares were computed, if replicas are divided.
                      format: int32
                      type: integer
                    replicasDefaulted:
                      description: ReplicasDefaulted is true if a staged template
                        omits its replica count, so that an autoscaler can set it.
                      type: boolean
                    scaled:
                      description: Scaled is true if the field replicas replaces the
                        replica count in the revisions, so that scaling needs no release.
                      type: boolean
                    since:
                      description: |-
                        Since is the revision of the decision that added the template or changed its share of replicas. The entry takes
                        effect once status.revision has reached it.
                      format: int64
                      type: integer
                    stagedVersion:
                      description: |-
                        StagedVersion is set if clusters get the template from their revisions in status.release. Agents receive it as
                        the template's resource version, so that they do not reject a rollback as outdated.
                      format: int64
                      type: integer
                    uid:
                      description: UID is the template's UID.
                      type: string
                    whenRemoved:
                      description: WhenRemoved is the retention that the template's
                        annotations request.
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
                description: Placement is the Placement's NAMESPACE/NAME.
                type: string
              placementUID:
                description: PlacementUID distinguishes that Placement from others
                  of the same name.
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
