---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: isolations.tripod.dev
spec:
  group: tripod.dev
  names:
    kind: Isolation
    listKind: IsolationList
    plural: isolations
    shortNames:
    - tiso
    singular: isolation
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.cluster
      name: Cluster
      type: string
    - jsonPath: .spec.kind
      name: Kind
      type: string
    - jsonPath: .spec.name
      name: Target
      type: string
    - jsonPath: .status.phase
      name: Phase
      type: string
    - jsonPath: .status.reason
      name: Reason
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          Isolation takes one pod or node out of service. A user creates one to isolate by hand, and the hub creates one for
          each decision of an agent. A pod's Isolation is in the pod's namespace, and a node's is in tripod-system.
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
            description: Spec is the desired state of the Isolation.
            properties:
              cause:
                description: Cause describes the fault.
                maxLength: 1024
                minLength: 1
                type: string
              cluster:
                description: Cluster is the cluster of the pod or node.
                maxLength: 63
                minLength: 1
                type: string
              kind:
                description: Kind is Pod or Node.
                enum:
                - Pod
                - Node
                type: string
              name:
                description: Name is the name of the pod or node.
                maxLength: 253
                pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                type: string
              state:
                default: Active
                description: State is Active or Released. Releasing deletes an isolated
                  pod, and uncordons an isolated node.
                enum:
                - Active
                - Released
                type: string
                x-kubernetes-validations:
                - message: 'a release is final: create another Isolation'
                  rule: oldSelf != 'Released' || self == 'Released'
            required:
            - cause
            - cluster
            - kind
            - name
            type: object
            x-kubernetes-validations:
            - message: 'only spec.state can change: create another Isolation'
              rule: self.cluster == oldSelf.cluster && self.kind == oldSelf.kind &&
                self.name == oldSelf.name && self.cause == oldSelf.cause
          status:
            description: Status is the observed state of the Isolation.
            properties:
              application:
                description: Application is the Application whose policy selects the
                  pod.
                type: string
              endedAt:
                description: EndedAt is when the phase became Ended or Refused.
                format: date-time
                type: string
              evidence:
                description: Evidence names the Secret in the pod's cluster and namespace
                  that holds its logs, Events and manifest.
                type: string
              expiresAt:
                description: ExpiresAt is when the isolated pod will be deleted.
                format: date-time
                type: string
              isolatedAt:
                description: IsolatedAt is when the pod or node was taken out of service.
                format: date-time
                type: string
              message:
                description: Message explains the phase.
                type: string
              phase:
                description: |-
                  Phase is empty until the agent has decided, and then Isolating, Isolated and Ended. Withheld means that a safety
                  rule keeps a faulty pod or node in service. Refused means that a user's request was not carried out.
                type: string
              reason:
                description: Reason is a CamelCase identifier that explains the phase.
                type: string
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
