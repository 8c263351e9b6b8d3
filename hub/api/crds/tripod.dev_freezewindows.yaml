---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: freezewindows.tripod.dev
spec:
  group: tripod.dev
  names:
    kind: FreezeWindow
    listKind: FreezeWindowList
    plural: freezewindows
    singular: freezewindow
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.start
      name: Start
      type: string
    - jsonPath: .spec.end
      name: End
      type: string
    - jsonPath: .spec.recurring.schedule
      name: Schedule
      type: string
    - jsonPath: .spec.reason
      name: Reason
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          FreezeWindow is a period in which releases of staged Placements start no further step. It does not delay rollbacks,
          scaling or failovers.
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
            description: Spec says when and where releases wait.
            properties:
              end:
                description: End is when the freeze ends. By default it lasts until
                  the FreezeWindow is deleted.
                format: date-time
                type: string
              namespaces:
                description: Namespaces limits the freeze to the Placements in these
                  namespaces.
                items:
                  maxLength: 63
                  type: string
                maxItems: 256
                type: array
                x-kubernetes-list-type: set
              reason:
                description: Reason is shown to the users whose releases wait.
                maxLength: 256
                minLength: 1
                type: string
              recurring:
                description: Recurring limits the freeze to repeated periods between
                  start and end.
                properties:
                  durationMinutes:
                    description: DurationMinutes is the length of each period.
                    format: int32
                    maximum: 44640
                    minimum: 1
                    type: integer
                  schedule:
                    description: Schedule is a crontab line for the start of each
                      period, such as "0 9 * * mon-fri".
                    maxLength: 128
                    minLength: 1
                    type: string
                  timeZone:
                    description: TimeZone is the schedule's IANA time zone, such as
                      Asia/Shanghai. The default is UTC.
                    maxLength: 64
                    type: string
                required:
                - durationMinutes
                - schedule
                type: object
              start:
                description: Start is when the freeze begins. By default it begins
                  immediately.
                format: date-time
                type: string
            required:
            - reason
            type: object
            x-kubernetes-validations:
            - message: end must be after start
              rule: '!has(self.start) || !has(self.end) || self.start < self.end'
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources: {}
