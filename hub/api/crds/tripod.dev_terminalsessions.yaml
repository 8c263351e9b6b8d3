---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.21.0
  name: terminalsessions.tripod.dev
spec:
  group: tripod.dev
  names:
    kind: TerminalSession
    listKind: TerminalSessionList
    plural: terminalsessions
    singular: terminalsession
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.user
      name: User
      type: string
    - jsonPath: .spec.cluster
      name: Cluster
      type: string
    - jsonPath: .spec.namespace
      name: Namespace
      type: string
    - jsonPath: .spec.pod
      name: Pod
      type: string
    - jsonPath: .spec.way
      name: Way
      type: string
    - jsonPath: .status.phase
      name: Phase
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: TerminalSession is one stay of a person in a pod under a TerminalPolicy.
          The hub writes it.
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
            description: Spec is what the person asked for, and the terms of the rule
              that fits.
            properties:
              approval:
                description: Approval is the rule's.
                properties:
                  groups:
                    description: Groups limit the approvers, who also need create
                      on terminalsessions/approve.
                    items:
                      maxLength: 253
                      type: string
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: set
                  validFor:
                    description: ValidFor is how long a request waits for approval,
                      and an approval for its use; 15m if absent.
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - message: write a time between 1s and 24h, such as 15m
                      rule: duration(self) >= duration('1s') && duration(self) <=
                        duration('24h')
                type: object
              as:
                description: As is the rule's runAs user.
                type: string
              cluster:
                description: Cluster has the pod.
                type: string
              command:
                description: Command is the program and its arguments.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              container:
                description: Container is absent for the pod's only container.
                type: string
              debugger:
                description: Debugger is that container as JSON, without its name.
                type: string
              image:
                description: Image is that of a new ephemeral container.
                type: string
              impersonator:
                description: Impersonator has asked in the user's name.
                type: string
              input:
                description: Input is true if the program reads what the person types.
                type: boolean
              maxDuration:
                description: MaxDuration ends the session.
                type: string
              namespace:
                description: Namespace has the pod.
                type: string
              path:
                description: Path is the method and the URL of a Tunnel.
                type: string
              pipedInput:
                description: PipedInput is the rule's, in a session that has input
                  and no terminal.
                enum:
                - Recorded
                - Counted
                - Denied
                type: string
              pod:
                description: Pod is absent for a Tunnel to something else.
                type: string
              policy:
                description: Policy has the rule.
                type: string
              rule:
                description: Rule fits the request.
                type: string
              tty:
                description: TTY is true if the program has a terminal.
                type: boolean
              user:
                description: User is the person's name in the hub.
                type: string
              way:
                description: Way is Exec, Attach, Debug or Tunnel.
                enum:
                - Exec
                - Attach
                - Debug
                - Tunnel
                type: string
            required:
            - cluster
            - maxDuration
            - policy
            - rule
            - user
            - way
            type: object
          status:
            description: Status is how far the session is. It is no subresource, because
              viewers may read every status.
            properties:
              approvedAt:
                description: ApprovedAt is when the approver agreed.
                format: date-time
                type: string
              approver:
                description: Approver is the second person.
                type: string
              endedAt:
                description: EndedAt is when the session became Ended.
                format: date-time
                type: string
              endedBy:
                description: EndedBy is the person who has ended or rejected the session.
                type: string
              member:
                description: Member is the hub member that serves the session and
                  keeps its recording.
                type: string
              phase:
                description: Phase is Pending (for approval), Approved (and not used
                  yet), Running or Ended.
                enum:
                - Pending
                - Approved
                - Running
                - Ended
                type: string
              reason:
                description: Reason says why the session ended.
                type: string
              recording:
                description: Recording is known when the session has ended.
                properties:
                  bytes:
                    description: Bytes is its length.
                    format: int64
                    type: integer
                  digest:
                    description: Digest is "sha256:" and the hash in hexadecimal.
                    type: string
                required:
                - bytes
                - digest
                type: object
              startedAt:
                description: StartedAt is when the request went to the cluster.
                format: date-time
                type: string
              unrecorded:
                description: Unrecorded says why the recording, or its end, is missing.
                type: string
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources: {}
