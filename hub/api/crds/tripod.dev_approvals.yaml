---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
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
        description: |-
          Approval records a user's approval or rejection of a run, or an action on it such as pause or abort. The hub records
          who created it.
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
            description: Spec is the decision and the run that it applies to.
            properties:
              acceptLoss:
                description: AcceptLoss is the data loss that the approver accepts.
                  It must be at least the loss that the run reports.
                properties:
                  extent:
                    description: Extent must be Unknown to accept a loss that has
                      no known upper bound.
                    enum:
                    - Bounded
                    - Unknown
                    type: string
                  seconds:
                    description: Seconds is how many seconds of acknowledged writes
                      may be lost.
                    format: int64
                    minimum: 0
                    type: integer
                required:
                - seconds
                type: object
              approver:
                description: Approver is the authenticated user who created the Approval.
                  The hub overwrites any value that a client sets.
                maxLength: 253
                type: string
              approverGroups:
                description: ApproverGroups are that user's groups. The hub overwrites
                  any value that a client sets.
                items:
                  type: string
                maxItems: 64
                type: array
              comment:
                description: Comment explains the decision. It is recorded in the
                  run's evidence.
                maxLength: 1024
                type: string
              decision:
                description: Decision is Approve or Reject. The pause and abort actions
                  require Reject.
                enum:
                - Approve
                - Reject
                type: string
              digest:
                description: Digest is the status.digest of the ReleaseOrder that
                  the approver has reviewed. It is required for a ReleaseOrder.
                maxLength: 64
                type: string
              poweredOff:
                description: |-
                  PoweredOff names the cluster or host that the approver attests is powered off. Every machine of it must be off, and must
                  stay off until the cluster can reach the hub again. For the failover of a whole center or region, it names that site.
                  It is only allowed for step attest-stopped.
                maxLength: 63
                minLength: 1
                type: string
              run:
                description: |-
                  Run is the name of the RecoveryRun. For a ReleaseOrder it is namespaces/NAMESPACE/releaseOrders/NAME, and step
                  names the stage.
                maxLength: 253
                minLength: 1
                type: string
              runUID:
                description: |-
                  RunUID binds the Approval to one run, so that it does not apply to a later run of the same name. The hub sets it.
                  If a client sets it to another run's UID, the request is rejected.
                maxLength: 63
                type: string
              step:
                description: |-
                  Step is the approval gate being answered, as `tripodctl run` shows it, or an action: pause, resume, retry, abort
                  or end. The default is approve.
                maxLength: 253
                type: string
            required:
            - decision
            - run
            type: object
            x-kubernetes-validations:
            - message: 'poweredOff is required for step attest-stopped and not allowed
                for other steps: use tripodctl attest RUN'
              rule: (has(self.step) && self.step == 'attest-stopped') == has(self.poweredOff)
            - message: an Approval is immutable
              rule: self == oldSelf
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources: {}
