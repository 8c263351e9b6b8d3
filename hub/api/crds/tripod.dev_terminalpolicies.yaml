---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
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
          TerminalPolicy controls who can open terminals in pods through the gateway. In a cluster that a policy covers, each
          session must match a rule. Policies are evaluated in order of name, and the first matching rule applies.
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
            description: Spec lists the clusters that the policy covers, and its rules.
            properties:
              clusters:
                description: Clusters lists the clusters that the policy covers. *
                  matches any text. The default is all clusters.
                items:
                  description: NamePattern is a name in which * matches any text.
                  maxLength: 253
                  pattern: ^[a-z0-9*][-a-z0-9.*]*$
                  type: string
                maxItems: 512
                type: array
                x-kubernetes-list-type: set
              rules:
                description: Rules grant access. A policy without rules grants none.
                items:
                  description: TerminalRule grants users access to pods.
                  properties:
                    approval:
                      description: Approval requires a second user to approve each
                        session.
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
                          - message: must be a duration between 1s and 24h, such as
                              15m
                            rule: duration(self) >= duration('1s') && duration(self)
                              <= duration('24h')
                      type: object
                    groups:
                      description: Groups lists the hub groups that the rule applies
                        to.
                      items:
                        maxLength: 253
                        type: string
                      maxItems: 64
                      type: array
                      x-kubernetes-list-type: set
                    images:
                      description: Images lists the images that Debug may start. *
                        matches any text. By default any image is allowed.
                      items:
                        maxLength: 512
                        type: string
                      maxItems: 32
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: set
                    maxDuration:
                      description: MaxDuration is the time after which a session is
                        ended. The default is 1h.
                      maxLength: 32
                      type: string
                      x-kubernetes-validations:
                      - message: must be a duration between 1s and 24h, such as 30m
                        rule: duration(self) >= duration('1s') && duration(self) <=
                          duration('24h')
                    name:
                      description: Name identifies the rule in TerminalSessions and
                        in the audit log.
                      maxLength: 63
                      minLength: 1
                      type: string
                    namespaces:
                      description: Namespaces limits the rule to these namespaces.
                        * matches any text. The default is all namespaces.
                      items:
                        description: NamePattern is a name in which * matches any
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
                      description: Pods limits the rule to pods with these names.
                        * matches any text. The default is all pods.
                      items:
                        description: NamePattern is a name in which * matches any
                          text.
                        maxLength: 253
                        pattern: ^[a-z0-9*][-a-z0-9.*]*$
                        type: string
                      maxItems: 64
                      type: array
                      x-kubernetes-list-type: set
                    programs:
                      description: Programs lists the commands that Exec may start.
                        By default any command is allowed.
                      items:
                        description: TerminalProgram is one command line that Exec
                          may start.
                        properties:
                          command:
                            description: |-
                              Command is the executable, exactly as it must be typed, followed by one pattern for each argument. In an
                              argument, * matches any text without a slash, except ".." and a leading dash. A shell, or another command that
                              starts commands, must match literally and gets no input.
                            items:
                              maxLength: 1024
                              type: string
                            maxItems: 32
                            minItems: 1
                            type: array
                            x-kubernetes-list-type: atomic
                          input:
                            description: Input says whether the command may read the
                              user's input. The default is Denied.
                            enum:
                            - Allowed
                            - Denied
                            type: string
                          moreArguments:
                            description: MoreArguments says whether additional arguments
                              are allowed. The default is Denied.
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
                        RunAs is the user that the cluster's RBAC authorizes instead of the requesting user. The requesting user then
                        needs no exec permission in the cluster.
                      properties:
                        user:
                          description: User is the user name that the gateway presents
                            to the cluster.
                          maxLength: 253
                          pattern: ^[!-~]+$
                          type: string
                          x-kubernetes-validations:
                          - message: 'names that start with system: are reserved by
                              Kubernetes: choose another name, and bind a role to
                              it'
                            rule: '!self.startsWith(''system:'')'
                      required:
                      - user
                      type: object
                    unrecorded:
                      description: Unrecorded says whether a session may start or
                        continue when the hub cannot record it. The default is Denied.
                      enum:
                      - Allowed
                      - Denied
                      type: string
                    users:
                      description: Users lists the hub users that the rule applies
                        to.
                      items:
                        maxLength: 253
                        type: string
                      maxItems: 256
                      type: array
                      x-kubernetes-list-type: set
                    ways:
                      description: |-
                        Ways lists the allowed access methods: Exec, Attach, Debug (an ephemeral container) and Tunnel (port-forward and
                        other connections, whose content is not recorded). The default is Exec only.
                      items:
                        description: TerminalWay is the method of access to a pod.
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
                  - message: set users or groups; use the group system:authenticated
                      to match all users
                    rule: has(self.users) || has(self.groups)
                  - message: 'programs only applies to Exec: put the other ways in
                      a rule without programs'
                    rule: '!has(self.programs) || !has(self.ways) || self.ways.all(w,
                      w == ''Exec'')'
                  - message: 'runAs cannot be used with Tunnel, which always runs
                      as the requesting user: put Tunnel in a rule without runAs'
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
