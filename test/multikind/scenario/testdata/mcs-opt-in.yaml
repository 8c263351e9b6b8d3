# Opts the namespaces of the conformance suite in to the hub.
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata: {name: mcs-conformance}
spec:
  failurePolicy: Fail
  reinvocationPolicy: Never
  matchConstraints:
    resourceRules: [{apiGroups: [""], apiVersions: [v1], resources: [namespaces], operations: [CREATE]}]
  matchConditions: [{name: of-the-suite, expression: 'object.metadata.name.startsWith("mcs-conformance-")'}]
  mutations:
  - patchType: ApplyConfiguration
    applyConfiguration: {expression: 'Object{metadata: Object.metadata{labels: {"tripod.dev/hub-namespace": "true"}}}'}
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata: {name: mcs-conformance}
spec: {policyName: mcs-conformance}
