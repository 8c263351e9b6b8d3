---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.21.0
  name: terminalpolicies.tripod.dev
spec:
  group: tripod.dev
  names:
    kind: TerminalPolicy
    listKind: TerminalPolicyList
    plural: terminalpolicies
    singular: terminalpolicy
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.clusters
      name: Clusters
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          TerminalPolicy says who gets into pods through the gateway. In a cluster that a policy
          governs, a terminal needs a rule. The first rule that fits counts; policies are read in
          order of name.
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
            description: Spec says which clusters are governed, and by which rules.
            properties:
              clusters:
                description: Clusters are governed by this policy; * stands for any
                  text. All clusters if absent.
                items:
                  description: NamePattern is a name in which * stands for any text.
                  maxLength: 253
                  pattern: ^[a-z0-9*][-a-z0-9.*]*$
                  type: string
                maxItems: 512
                type: array
                x-kubernetes-list-type: set
              rules:
                description: Rules let people in. Without rules the policy lets nobody
                  in.
                items:
                  description: TerminalRule lets some people into some pods.
                  properties:
                    approval:
                      description: Approval makes each session wait for a second person.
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
                            rule: duration(self) >= duration('1s') && duration(self)
                              <= duration('24h')
                      type: object
                    groups:
                      description: Groups are let in, by their names in the hub.
                      items:
                        maxLength: 253
                        type: string
                      maxItems: 64
                      type: array
                      x-kubernetes-list-type: set
                    images:
                      description: Images are all that Debug may start; * stands for
                        any text. Any image if absent.
                      items:
                        maxLength: 512
                        type: string
                      maxItems: 32
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: set
                    maxDuration:
                      description: MaxDuration ends a session; 1h if absent.
                      maxLength: 32
                      type: string
                      x-kubernetes-validations:
                      - message: write a time between 1s and 24h, such as 30m
                        rule: duration(self) >= duration('1s') && duration(self) <=
                          duration('24h')
                    name:
                      description: Name stands in sessions and in the audit log.
                      maxLength: 63
                      minLength: 1
                      type: string
                    namespaces:
                      description: Namespaces limit the rule; * stands for any text.
                        All if absent.
                      items:
                        description: NamePattern is a name in which * stands for any
                          text.
                        maxLength: 253
                        pattern: ^[a-z0-9*][-a-z0-9.*]*$
                        type: string
                      maxItems: 256
                      type: array
                      x-kubernetes-list-type: set
                    pipedInput:
                      description: |-
                        PipedInput applies to input without a terminal, as in kubectl exec -i and kubectl cp. It is
                        Recorded, which is the default, Counted, which records only its size, or Denied.
                      enum:
                      - Recorded
                      - Counted
                      - Denied
                      type: string
                    pods:
                      description: Pods limit the rule by name; * stands for any text.
                        All if absent.
                      items:
                        description: NamePattern is a name in which * stands for any
                          text.
                        maxLength: 253
                        pattern: ^[a-z0-9*][-a-z0-9.*]*$
                        type: string
                      maxItems: 64
                      type: array
                      x-kubernetes-list-type: set
                    programs:
                      description: Programs are all that Exec may start. Any program
                        if absent.
                      items:
                        description: TerminalProgram is one command line that Exec
                          may start.
                        properties:
                          command:
                            description: |-
                              Command is the program, as it must be typed, and one pattern for each argument. In an
                              argument * stands for any text without a slash, but not for ".." or a leading dash.
                              A shell or another program that starts programs fits only letter for letter, without input.
                            items:
                              maxLength: 1024
                              type: string
                            maxItems: 32
                            minItems: 1
                            type: array
                            x-kubernetes-list-type: atomic
                          input:
                            description: Input says whether the program may read what
                              the person types; Denied if absent.
                            enum:
                            - Allowed
                            - Denied
                            type: string
                          moreArguments:
                            description: MoreArguments says whether any further arguments
                              may follow; Denied if absent.
                            enum:
                            - Allowed
                            - Denied
                            type: string
                        required:
                        - command
                        type: object
                      maxItems: 64
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: atomic
                    runAs:
                      description: |-
                        RunAs is the user that the cluster's RBAC judges instead of the person, who then
                        needs no right to exec in the cluster itself.
                      properties:
                        user:
                          description: User is the name that the cluster is told.
                          maxLength: 253
                          pattern: ^[!-~]+$
                          type: string
                          x-kubernetes-validations:
                          - message: 'names that begin with system: are the cluster''s
                              own: choose another, and bind a role to it'
                            rule: '!self.startsWith(''system:'')'
                      required:
                      - user
                      type: object
                    unrecorded:
                      description: |-
                        Unrecorded says whether a session begins and goes on when the hub cannot record it;
                        Denied if absent.
                      enum:
                      - Allowed
                      - Denied
                      type: string
                    users:
                      description: Users are let in, by their names in the hub.
                      items:
                        maxLength: 253
                        type: string
                      maxItems: 256
                      type: array
                      x-kubernetes-list-type: set
                    ways:
                      description: |-
                        Ways are Exec, Attach, Debug (an ephemeral container) and Tunnel (port-forward and
                        other connections, whose content is not recorded). Exec alone if absent.
                      items:
                        description: TerminalWay is how a person gets into a pod.
                        enum:
                        - Exec
                        - Attach
                        - Debug
                        - Tunnel
                        type: string
                      maxItems: 4
                      type: array
                      x-kubernetes-list-type: set
                  required:
                  - name
                  type: object
                  x-kubernetes-validations:
                  - message: name users or groups; the group system:authenticated
                      is everybody
                    rule: has(self.users) || has(self.groups)
                  - message: 'only Exec names its program: give the other ways a rule
                      without programs'
                    rule: '!has(self.programs) || !has(self.ways) || self.ways.all(w,
                      w == ''Exec'')'
                  - message: 'a Tunnel is always opened in the person''s own name:
                      give it a rule without runAs'
                    rule: '!has(self.runAs) || !has(self.ways) || !(''Tunnel'' in
                      self.ways)'
                maxItems: 32
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources: {}
