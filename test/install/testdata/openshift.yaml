# What OpenShift's security context constraint restricted-v2 refuses beyond Pod Security
# "restricted", in a namespace with the range 1000680000/10000. OpenShift fills in the
# IDs that a pod leaves out.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: restricted-v2}
spec:
  matchConstraints:
    resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}]
  variables:
  - {name: levels, expression: "object.spec.containers + [object.spec]"}
  validations:
  - expression: variables.levels.map(l, l.?securityContext.?runAsUser.orValue(1000680000)).all(id, id >= 1000680000 && id < 1000690000)
    message: runAsUser must be in the ranges
  - expression: object.spec.?securityContext.?fsGroup.orValue(1000680000) == 1000680000
    message: fsGroup is not an allowed group
  - expression: variables.levels.all(l, !l.?securityContext.?seLinuxOptions.hasValue())
    message: seLinuxOptions must be the namespace's
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: restricted-v2}
spec: {policyName: restricted-v2, validationActions: [Deny]}
