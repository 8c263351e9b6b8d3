---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: applicationhistories.tripod.dev
spec:
  group: tripod.dev
  names:
    kind: ApplicationHistory
    listKind: ApplicationHistoryList
    plural: applicationhistories
    singular: applicationhistory
  scope: Namespaced
  versions:
  - name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          ApplicationHistory keeps the objectives and outages of the Application with the same name for the compliance report.
          The hub creates it after the application's first move, drill or outage, and keeps it when the Application is deleted.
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
            description: Spec is the record. Only the hub writes it.
            properties:
              labels:
                additionalProperties:
                  type: string
                description: Labels are the Application's latest labels, to which
                  the report's selector applies.
                type: object
              objectives:
                description: Objectives are the Application's latest objectives.
                properties:
                  rpoSeconds:
                    description: |-
                      RPOSeconds is the maximum data loss, in seconds of acknowledged writes. A value of 0 requires a synchronous
                      standby.
                    format: int32
                    minimum: 0
                    type: integer
                  rtoSeconds:
                    description: |-
                      RTOSeconds is the longest write outage that a failover or switchover may cause. It also limits the
                      outages that the application's probe measures.
                    format: int32
                    minimum: 1
                    type: integer
                type: object
              outages:
                description: Outages lists the outages that have ended, the oldest
                  first. Beyond 1,000, the hub drops the shortest.
                items:
                  description: Outage is a period in which an application did not
                    serve its clients.
                  properties:
                    endedAt:
                      description: EndedAt is when it served again. It is absent while
                        the outage lasts.
                      format: date-time
                      type: string
                    source:
                      description: |-
                        Source is Probe if the application's probe measured the outage. Without such a probe, it is Dataset if a primary was
                        unavailable and no move ended the outage.
                      type: string
                    startedAt:
                      description: StartedAt is when the application was last known
                        to serve.
                      format: date-time
                      type: string
                  required:
                  - source
                  - startedAt
                  type: object
                maxItems: 1000
                type: array
                x-kubernetes-list-type: atomic
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
