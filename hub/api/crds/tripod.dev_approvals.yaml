---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.21.0
  name: approvals.tripod.dev
spec:
  group: tripod.dev
  names:
    kind: Approval
    listKind: ApprovalList
    plural: approvals
    singular: approval
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.run
      name: Run
      type: string
    - jsonPath: .spec.decision
      name: Decision
      type: string
    - jsonPath: .spec.approver
      name: By
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: Approval is a person's word on a run. The server stamps who.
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
            description: ApprovalSpec never changes.
            properties:
              acceptLoss:
                description: AcceptLoss must cover the loss that the run shows.
                properties:
                  extent:
                    description: Extent is Unknown to accept a loss that nothing bounds.
                    enum:
                    - Bounded
                    - Unknown
                    type: string
                  seconds:
                    description: Seconds of acknowledged writes that may be lost.
                    format: int64
                    minimum: 0
                    type: integer
                required:
                - seconds
                type: object
              approver:
                description: |-
                  Approver is stamped by the server's admission; what a client writes
                  here is overwritten.
                maxLength: 253
                type: string
              approverGroups:
                description: ApproverGroups are stamped by the server, like Approver.
                items:
                  type: string
                maxItems: 64
                type: array
              comment:
                description: Comment says why, for the evidence.
                maxLength: 1024
                type: string
              decision:
                description: Decision is Approve or Reject; pause and abort take Reject.
                enum:
                - Approve
                - Reject
                type: string
              poweredOff:
                description: |-
                  PoweredOff is the cluster of which the approver swears that every machine of it
                  is without power, and stays so until the hub is reached from there. Only step
                  attest-stopped has it.
                maxLength: 63
                minLength: 1
                type: string
              run:
                description: Run is the name of the RecoveryRun.
                maxLength: 253
                minLength: 1
                type: string
              runUID:
                description: |-
                  RunUID is the run for which the word counts: no later run of the same name follows
                  it. The server stamps it; a client that gives it is refused if the run is another one.
                maxLength: 63
                type: string
              step:
                description: Step is the question or the word, as `tripodctl run`
                  names it; approve if absent.
                maxLength: 253
                type: string
            required:
            - decision
            - run
            type: object
            x-kubernetes-validations:
            - message: 'step attest-stopped names in poweredOff the cluster that is
                without power, and no other step does: use tripodctl attest RUN'
              rule: (has(self.step) && self.step == 'attest-stopped') == has(self.poweredOff)
            - message: an approval never changes
              rule: self == oldSelf
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources: {}
