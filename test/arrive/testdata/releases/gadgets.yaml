# A release with each sort of object for whole clusters.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: gadgets.example.test}
spec:
  group: example.test
  scope: Namespaced
  names: {kind: Gadget, plural: gadgets}
  versions:
  - name: v1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        type: object
        properties:
          spec: {type: object, properties: {color: {type: string}, size: {type: integer, default: 3}}}
---
apiVersion: example.test/v1
kind: Gadget
metadata: {name: first}
spec: {color: red}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: gadgets}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: gadgets}
rules: [{apiGroups: [example.test], resources: [gadgets], verbs: [list, watch]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: gadgets}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: gadgets}
subjects: [{kind: ServiceAccount, name: gadgets, namespace: gadgets}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: gadgets, namespace: kube-system}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: extension-apiserver-authentication-reader}
subjects: [{kind: ServiceAccount, name: gadgets, namespace: gadgets}]
---
apiVersion: v1
kind: Service
metadata: {name: gadgets}
spec: {selector: {app: gadgets}, ports: [{port: 443}]}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: gadgets}
spec:
  selector: {matchLabels: {app: gadgets}}
  template:
    metadata: {labels: {app: gadgets}}
    spec:
      hostPID: true
      serviceAccountName: gadgets
      priorityClassName: gadgets
      containers: [{name: gadgets, image: "gadgets:1", securityContext: {privileged: true}}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: gadgets}
webhooks:
- name: gadgets.example.test
  admissionReviewVersions: [v1]
  sideEffects: None
  failurePolicy: Fail
  clientConfig: {service: {namespace: gadgets, name: gadgets}}
  rules: [{apiGroups: [""], apiVersions: [v1], resources: [configmaps], operations: ["*"]}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata: {name: gadgets}
webhooks:
- name: gadgets.example.test
  admissionReviewVersions: [v1]
  sideEffects: None
  failurePolicy: Fail
  clientConfig: {service: {namespace: gadgets, name: gadgets}}
  rules: [{apiGroups: [""], apiVersions: [v1], resources: [configmaps], operations: ["*"]}]
---
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata: {name: v1.metrics.example.test}
spec:
  group: metrics.example.test
  version: v1
  groupPriorityMinimum: 100
  versionPriority: 100
  insecureSkipTLSVerify: true
  service: {namespace: gadgets, name: gadgets}
---
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata: {name: gadgets}
value: 1000
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: gadgets}
provisioner: example.test/gadgets
---
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata: {name: gadgets}
spec: {controller: example.test/gadgets}
---
apiVersion: node.k8s.io/v1
kind: RuntimeClass
metadata: {name: gadgets}
handler: gadgets
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: gadgets}
spec: {hard: {pods: "10"}}
---
apiVersion: v1
kind: LimitRange
metadata: {name: gadgets}
spec: {limits: [{type: Container, default: {memory: 64Mi}}]}
