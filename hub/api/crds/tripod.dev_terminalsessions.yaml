---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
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
        description: TerminalSession records one user's session in a pod under a TerminalPolicy.
          The hub creates and updates it.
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
            description: Spec holds the user's request and the settings of the matching
              rule.
            properties:
              approval:
                description: Approval is the rule's approval requirement.
                properties:
                  groups:
                    description: |-
                      Groups limits approvers to members of these groups. Approvers also need the permission to create
                      terminalsessions/approve.
                    items:
                      maxLength: 253
                      type: string
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: set
                  validFor:
                    description: |-
                      ValidFor is how long a request waits for approval, and how long an unused approval stays valid. The default is
                      15m.
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - message: must be a duration between 1s and 24h, such as 15m
                      rule: duration(self) >= duration('1s') && duration(self) <=
                        duration('24h')
                type: object
              as:
                description: As is the rule's runAs user.
                type: string
              cluster:
                description: Cluster is the pod's cluster.
                type: string
              command:
                description: Command is the executable and its arguments.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              container:
                description: Container is the container's name. It is absent if the
                  request uses the pod's only container.
                type: string
              debugger:
                description: Debugger is that container as JSON, without its name.
                type: string
              image:
                description: Image is the image of a new ephemeral container.
                type: string
              impersonator:
                description: Impersonator is the user who made the request by impersonating
                  that user.
                type: string
              input:
                description: Input is true if the command reads the user's input.
                type: boolean
              maxDuration:
                description: MaxDuration is the time after which the session is ended.
                type: string
              namespace:
                description: Namespace is the pod's namespace.
                type: string
              path:
                description: Path is the method and the URL of a Tunnel.
                type: string
              pipedInput:
                description: PipedInput is the rule's pipedInput setting, for a session
                  that has input but no terminal.
                enum:
                - Recorded
                - Counted
                - Denied
                type: string
              pod:
                description: Pod is the pod's name. It is absent for a Tunnel to something
                  other than a pod.
                type: string
              policy:
                description: Policy is the TerminalPolicy that contains the matching
                  rule.
                type: string
              rule:
                description: Rule is the name of the matching rule.
                type: string
              tty:
                description: TTY is true if the command has a terminal.
                type: boolean
              user:
                description: User is the hub user who requested the session.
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
            description: Status is the state of the session. It is not a subresource,
              because viewers may read every status subresource.
            properties:
              approvedAt:
                description: ApprovedAt is when the session was approved.
                format: date-time
                type: string
              approver:
                description: Approver is the user who approved the session.
                type: string
              endedAt:
                description: EndedAt is when the session ended.
                format: date-time
                type: string
              endedBy:
                description: EndedBy is the user who ended or rejected the session.
                type: string
              member:
                description: Member is the hub member that serves the session and
                  keeps its recording.
                type: string
              phase:
                description: Phase is Pending (waiting for approval), Approved (not
                  used yet), Running or Ended.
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
                description: Recording identifies the recording. It is set when the
                  session has ended.
                properties:
                  bytes:
                    description: Bytes is the size of the recording.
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
                description: StartedAt is when the request was forwarded to the cluster.
                format: date-time
                type: string
              unrecorded:
                description: Unrecorded explains why the recording is missing or incomplete.
                type: string
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources: {}
