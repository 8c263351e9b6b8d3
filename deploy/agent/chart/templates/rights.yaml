apiVersion: v1
kind: ServiceAccount
metadata: {name: tripod-agent, namespace: tripod-system, labels: {app.kubernetes.io/name: tripod-agent}}
---
# What every agent needs: to see the cluster, and to keep its own things. What more
# it may do is one role for each feature, below. Rights for further kinds of your
# own: bind another ClusterRole to the service account, or label one
# tripod.dev/aggregate-to-agent: "true".
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: tripod-agent, labels: {app.kubernetes.io/name: tripod-agent}}
rules:
# The view: everything that can be listed and watched. Values of Secrets are cut
# before anything leaves the cluster.
- {apiGroups: ["*"], resources: ["*"], verbs: [get, list, watch]}
- {nonResourceURLs: [/readyz, /version, /healthz], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: tripod-agent, labels: {app.kubernetes.io/name: tripod-agent}}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: tripod-agent}
subjects:
- {kind: ServiceAccount, name: tripod-agent, namespace: tripod-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: tripod-agent, namespace: tripod-system, labels: {app.kubernetes.io/name: tripod-agent}}
rules:
# Its identity, its memory and its word to other agents; the election of the active replica.
- {apiGroups: [""], resources: [configmaps, secrets], verbs: [create, update]}
# The stored copy of a route is deleted with the route.
- {apiGroups: [""], resources: [configmaps], verbs: [delete]}
- {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [create, update]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: tripod-agent, namespace: tripod-system, labels: {app.kubernetes.io/name: tripod-agent}}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: tripod-agent}
subjects:
- {kind: ServiceAccount, name: tripod-agent, namespace: tripod-system}
---
{{- /* Each feature, and after it the features without which it is left out too. */}}
{{- range $row := list
  (list "datasets")
  (list "volumes"      "datasets")
  (list "placement")
  (list "roles")
  (list "clusterroles" "roles")
  (list "backups"      "placement" "roles" "clusterroles")
  (list "standby"      "placement")
  (list "gateway")
  (list "traffic"      "placement")
  (list "isolation"    "placement")
  (list "cloudnativepg" "datasets" "placement")
}}
{{- $feature := index $row 0}}
{{- $given := true}}
{{- range $row}}{{if has . $.Values.without}}{{$given = false}}{{end}}{{end}}
{{- if $given}}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: tripod-agent-{{$feature}}, labels: {app.kubernetes.io/name: tripod-agent}}
rules:
{{- if eq $feature "datasets"}}
# The guards' certificates, beside the databases, until their protection ends.
- {apiGroups: [""], resources: [secrets], verbs: [create, update, delete]}
# A database's pod is replaced in its turn, and annotated when its passwords change.
- {apiGroups: [""], resources: [pods], verbs: [patch, delete]}
{{- else if eq $feature "volumes"}}
# The storage's replication, and the snapshot of a diverged copy.
- {apiGroups: [replication.storage.openshift.io], resources: [volumereplications, volumegroupreplications], verbs: [create, update]}
- {apiGroups: [csiaddons.openshift.io], resources: [networkfences], verbs: [update]}
- {apiGroups: [snapshot.storage.k8s.io], resources: [volumesnapshots], verbs: [create, delete]}
- {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [patch]}
# A drill restores a snapshot into a temporary claim, and mounts it in a pod.
- {apiGroups: [""], resources: [persistentvolumeclaims, pods], verbs: [create, delete]}
# Workloads are stopped while their volumes are not the primary. Who may change a workload
# can mount any Secret of its namespace.
- {apiGroups: [apps], resources: [daemonsets, deployments, statefulsets], verbs: [update]}
- {apiGroups: [batch], resources: [cronjobs], verbs: [update]}
- {apiGroups: [keda.sh], resources: [scaledjobs, scaledobjects], verbs: [update]}
- {apiGroups: [""], resources: [pods], verbs: [delete]}
# The agent lists a standby's shared claims on their namespace, for the admission policy below.
- {apiGroups: [""], resources: [namespaces], verbs: [patch]}
---
# Two clusters that mount one volume corrupt it. This policy also works while the agent is down.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: tripod-agent-volumes, labels: {app.kubernetes.io/name: tripod-agent}}
spec:
  failurePolicy: Fail
  matchConstraints:
    namespaceSelector: {matchLabels: {tripod.dev/blocked-claims: "true"}}
    resourceRules:
    - {apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [CREATE]}
  variables:
  - name: blocked
    expression: namespaceObject.metadata.?annotations[?'tripod.dev/blocked-claims'].orValue('').split(' ')
  validations:
  - expression: >-
      !has(object.spec.volumes) ||
      !object.spec.volumes.exists(v, has(v.persistentVolumeClaim) && v.persistentVolumeClaim.claimName in variables.blocked)
    reason: Forbidden
    message: >-
      the pod could corrupt a volume that another cluster is using. Switch the application over to this cluster first.
      The namespace's annotation tripod.dev/blocked-claims lists the affected PersistentVolumeClaims
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: tripod-agent-volumes, labels: {app.kubernetes.io/name: tripod-agent}}
spec: {policyName: tripod-agent-volumes, validationActions: [Deny]}
{{- else if eq $feature "placement"}}
# Placed templates, by server-side apply; deletion only for a tombstone. Whoever
# may write templates for this cluster in the hub can do in it what this role can:
# a pod can mount any Secret of its namespace.
- apiGroups: [""]
  resources: [configmaps, endpoints, limitranges, namespaces, persistentvolumeclaims, pods, replicationcontrollers, resourcequotas, secrets, serviceaccounts, services]
  verbs: &write [create, patch, delete]
- {apiGroups: [apps], resources: [controllerrevisions, daemonsets, deployments, replicasets, statefulsets], verbs: *write}
- {apiGroups: [batch], resources: [cronjobs, jobs], verbs: *write}
- {apiGroups: [autoscaling], resources: [horizontalpodautoscalers], verbs: *write}
- {apiGroups: [networking.k8s.io], resources: [ingresses, networkpolicies], verbs: *write}
- {apiGroups: [policy], resources: [poddisruptionbudgets], verbs: *write}
- {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: *write}
# Pod updates record Events on their workloads.
- {apiGroups: [""], resources: [events], verbs: [create]}
{{- else if eq $feature "roles"}}
# Placed Roles and RoleBindings, which may hold rights that the agent has not: as
# good as all rights in namespaces, for who may write such templates in the hub.
- apiGroups: [rbac.authorization.k8s.io]
  resources: [rolebindings, roles]
  verbs: [create, patch, delete, bind, escalate]
# A RoleBinding may name a ClusterRole.
- {apiGroups: [rbac.authorization.k8s.io], resources: [clusterroles], verbs: [bind]}
{{- else if eq $feature "clusterroles"}}
# Placed ClusterRoles and ClusterRoleBindings: as good as all rights, for who may
# place them in the hub, which takes a verb of its own there.
- apiGroups: [rbac.authorization.k8s.io]
  resources: [clusterrolebindings, clusterroles]
  verbs: [create, patch, delete, bind, escalate]
# The other objects that a release has for the whole cluster.
- {apiGroups: [""], resources: [persistentvolumes], verbs: &write [create, patch, delete]}
- {apiGroups: [apiextensions.k8s.io], resources: [customresourcedefinitions], verbs: *write}
- {apiGroups: [apiregistration.k8s.io], resources: [apiservices], verbs: *write}
- apiGroups: [admissionregistration.k8s.io]
  resources: [mutatingwebhookconfigurations, validatingwebhookconfigurations, mutatingadmissionpolicies, mutatingadmissionpolicybindings, validatingadmissionpolicies, validatingadmissionpolicybindings]
  verbs: *write
- {apiGroups: [networking.k8s.io], resources: [ingressclasses], verbs: *write}
- {apiGroups: [node.k8s.io], resources: [runtimeclasses], verbs: *write}
- {apiGroups: [scheduling.k8s.io], resources: [priorityclasses], verbs: *write}
- {apiGroups: [storage.k8s.io], resources: [csidrivers, storageclasses, volumeattributesclasses], verbs: *write}
{{- else if eq $feature "backups"}}
# Velero's work, and the lock of its stores. Who may order a restore has Velero's own rights.
- {apiGroups: [velero.io], resources: [backups, downloadrequests, restores], verbs: [create]}
# An abandoned file-system restore is cancelled, because it blocks Velero's other restores.
- {apiGroups: [velero.io], resources: [podvolumerestores], verbs: [patch]}
# Tripod, not Velero's TTL, decides when a backup expires.
- {apiGroups: [velero.io], resources: [backups, backupstoragelocations], verbs: [patch]}
- {apiGroups: [""], resources: [configmaps], verbs: [create]}
# The namespace in which a backup is checked, and the fence of an application that moves by restore.
- {apiGroups: [""], resources: [namespaces, pods, resourcequotas], verbs: [create, delete]}
- {apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [create]}
- {apiGroups: [batch], resources: [jobs], verbs: [create, delete]}
# What a restore replaces. The volumes are kept.
- {apiGroups: [apps, batch], resources: [cronjobs, daemonsets, deployments, replicasets, statefulsets], verbs: [delete]}
- {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [delete]}
- {apiGroups: [""], resources: [persistentvolumes], verbs: [patch]}
# A check uses a copy of each StorageClass, so that it cannot bind an existing volume.
- {apiGroups: [storage.k8s.io], resources: [storageclasses], verbs: [create]}
# A restore labels its namespace for the admission policy below. The cleanup of a check removes finalizers from its claims.
- {apiGroups: [""], resources: [namespaces, persistentvolumeclaims], verbs: [patch]}
---
# An operator or a GitOps tool would re-create empty claims during a restore, and start pods on incomplete volumes. A StatefulSet
# would also adopt and replace the pods through which Velero restores files.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: tripod-agent-backups, labels: {app.kubernetes.io/name: tripod-agent}}
spec:
  failurePolicy: Fail
  matchConstraints:
    namespaceSelector:
      matchExpressions: [{key: tripod.dev/restoring, operator: Exists}]
    resourceRules:
    - {apiGroups: [""], apiVersions: [v1], resources: [persistentvolumeclaims, pods], operations: [CREATE]}
    - {apiGroups: [apps], apiVersions: [v1], resources: [statefulsets], operations: [CREATE]}
  matchConditions:
  # Other dry runs ask about quotas and policies that outlast the restore.
  - name: stored-or-probe
    expression: "!request.dryRun || request.?name.orValue('') == 'tripod-restore-probe'"
  variables:
  - name: labels
    expression: object.metadata.?labels.orValue({})
  validations:
  - expression: >-
      variables.labels[?'velero.io/restore-name'].orValue('') == namespaceObject.metadata.?labels[?'tripod.dev/restoring'].orValue('') ||
      request.kind.kind == 'Pod' && 'tripod.dev/backup-helper' in variables.labels ||
      request.kind.kind == 'PersistentVolumeClaim' && variables.labels[?'velero.io/exclude-from-backup'].orValue('') == 'true' ||
      request.kind.kind == 'StatefulSet' && 'tripod.dev/managed-by' in variables.labels
    reason: Forbidden
    message: >-
      Tripod is restoring this namespace's volumes from a backup. Try again when the namespace no longer has the label tripod.dev/restoring.
      To see the progress, run tripodctl runs
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: tripod-agent-backups, labels: {app.kubernetes.io/name: tripod-agent}}
spec: {policyName: tripod-agent-backups, validationActions: [Deny]}
---
# Velero restores a pod's files into whatever the pod mounts, which for an inline nfs or CSI volume is the original share. A new
# backup omits such pods, but a backup of an earlier release has them.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: tripod-agent-inline-volumes, labels: {app.kubernetes.io/name: tripod-agent}}
spec:
  failurePolicy: Fail
  matchConstraints:
    namespaceSelector:
      matchExpressions: [{key: tripod.dev/hub-namespace, operator: Exists}]
    objectSelector:
      matchExpressions: [{key: velero.io/restore-name, operator: Exists}]
    resourceRules:
    - {apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [CREATE]}
  matchConditions:
  - name: restored-by-tripod
    expression: object.metadata.labels['velero.io/restore-name'].matches('-[0-9a-f]{8}-objects-[0-9]+$')
  variables:
  - name: copied
    expression: object.metadata.?annotations[?'backup.velero.io/backup-volumes'].orValue('').split(',')
  validations:
  - expression: >-
      object.metadata.?annotations[?'tripod.dev/allow-overwrite'].orValue('') == 'true' ||
      object.spec.?volumes.orValue([]).all(v, !(v.name in variables.copied) || has(v.persistentVolumeClaim) || has(v.ephemeral) || has(v.emptyDir) ||
      has(v.hostPath) || has(v.configMap) || has(v.secret) || has(v.projected) || has(v.downwardAPI))
    reason: Forbidden
    message: >-
      Restoring this pod would overwrite the files of an existing volume that is not a PersistentVolumeClaim. Resume the run to continue without the pod
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: tripod-agent-inline-volumes, labels: {app.kubernetes.io/name: tripod-agent}}
spec: {policyName: tripod-agent-inline-volumes, validationActions: [Deny]}
---
# A restore's claim must not bind a volume that has become unbound since the restore began, or one that a provisioner has named
# after the claim. The policy never rejects a new PersistentVolume, because its provisioner would then delete the storage.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: tripod-agent-new-volumes, labels: {app.kubernetes.io/name: tripod-agent}}
spec:
  failurePolicy: Fail
  paramKind: {apiVersion: v1, kind: Namespace}
  matchConstraints:
    resourceRules:
    - {apiGroups: [""], apiVersions: [v1], resources: [persistentvolumes, persistentvolumes/status], operations: [UPDATE]}
  matchConditions:
  - name: claimed-without-consent
    expression: >-
      object.spec.?claimRef.?uid.orValue('') != '' && has(object.spec.claimRef.name) && has(object.spec.claimRef.namespace) &&
      object.metadata.?annotations[?'tripod.dev/allow-overwrite'].orValue('') != 'true'
  variables:
  - name: claim
    expression: object.spec.claimRef
  - name: scratch
    expression: object.spec.?storageClassName.orValue('').startsWith('tripod-scratch-')
  - name: location
    expression: >-
      object.spec.?csi.?volumeHandle.or(object.spec.?nfs.?path).or(object.spec.?hostPath.?path).or(object.spec.?local.?path).orValue('')
  - name: phase
    expression: object.?status.?phase.orValue('')
  validations:
  # Velero's data mover fills a volume through a claim that is named after the Restore, and then reserves it for the restored claim.
  - expression: >-
      !(params == null ? variables.claim.name.matches('-[0-9]+-[0-9a-f]{8}-[a-z0-9]{5}$') : variables.claim.namespace == params.metadata.name) ||
      oldObject.spec.?claimRef.?uid.orValue('') != '' ||
      has(oldObject.spec.claimRef) && 'velero.io/dynamic-pv-restore' in object.metadata.?labels.orValue({})
    reason: Forbidden
    message: >-
      A restore would overwrite this existing volume. Reserve it for another namespace with spec.claimRef, or give it the annotation
      tripod.dev/allow-overwrite=true
  - expression: >-
      !(params == null ? variables.scratch || variables.claim.namespace.startsWith('tripod-check-') : variables.claim.namespace == params.metadata.name) ||
      oldObject.?status.?phase.orValue('') in ['Bound', 'Released', 'Failed'] ||
      !(variables.phase == 'Bound' || variables.phase == 'Released' && object.spec.persistentVolumeReclaimPolicy != 'Retain') ||
      !object.metadata.name.endsWith(variables.claim.uid) ||
      variables.location.matches('[0-9a-f]{8}([-_]?[0-9a-f]{4}){4}[0-9a-f]{8}|tripod-check-[0-9a-f]{16}') ||
      variables.scratch && variables.location.contains(variables.claim.namespace) ||
      !variables.location.matches('(^|[^a-z0-9])' + variables.claim.name.replace('.', '[.]') + '($|[^a-z0-9])')
    reason: Forbidden
    message: >-
      A restore could overwrite or delete other data, because this volume's location is named after its claim. Configure the provisioner to
      put the PersistentVolume's name into each path
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: tripod-agent-new-volumes, labels: {app.kubernetes.io/name: tripod-agent}}
spec: {policyName: tripod-agent-new-volumes, validationActions: [Deny]}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: tripod-agent-new-volumes-of-namespaces, labels: {app.kubernetes.io/name: tripod-agent}}
spec:
  policyName: tripod-agent-new-volumes
  validationActions: [Deny]
  paramRef:
    parameterNotFoundAction: Allow
    selector:
      matchExpressions: [{key: tripod.dev/restoring, operator: Exists}]
{{- else if eq $feature "standby"}}
# The copies of standby applications, which the hub writes through the tunnel, in
# namespaces that are lent to it or that it makes.
- {apiGroups: [""], resources: [namespaces], verbs: [create]}
- apiGroups: [""]
  resources: [configmaps, persistentvolumeclaims, secrets, serviceaccounts, services]
  verbs: &write [create, patch, delete]
- {apiGroups: [apps], resources: [daemonsets, deployments, statefulsets], verbs: *write}
- {apiGroups: [batch], resources: [cronjobs], verbs: *write}
# A CronJob that is started does not make up for the turns that ran elsewhere.
- {apiGroups: [batch], resources: [cronjobs/status], verbs: [patch]}
# The hub resumes one Job for each schedule, and deletes its duplicates.
- {apiGroups: [batch], resources: [jobs], verbs: [patch, delete]}
- {apiGroups: [autoscaling], resources: [horizontalpodautoscalers], verbs: *write}
- {apiGroups: [networking.k8s.io], resources: [ingresses, networkpolicies], verbs: *write}
- {apiGroups: [policy], resources: [poddisruptionbudgets], verbs: *write}
{{- else if eq $feature "traffic"}}
# The Services and routes of GlobalServices, in namespaces that are opted in to the hub.
- {apiGroups: [""], resources: [services], verbs: &write [create, patch, delete]}
- {apiGroups: [""], resources: [endpoints], verbs: [delete]}
- {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: *write}
- {apiGroups: [gateway.networking.k8s.io], resources: [backendtlspolicies, grpcroutes, httproutes], verbs: *write}
- {apiGroups: [traefik.io], resources: [middlewares, traefikservices], verbs: *write}
- {apiGroups: [networking.istio.io], resources: [destinationrules, serviceentries, virtualservices], verbs: *write}
# Multi-cluster Services.
- {apiGroups: [multicluster.x-k8s.io], resources: [serviceimports], verbs: *write}
- {apiGroups: [multicluster.x-k8s.io], resources: [serviceexports/status, serviceimports/status], verbs: [patch]}
{{- else if eq $feature "isolation"}}
# A faulty pod loses its labels, gets a NetworkPolicy and a Secret with its logs, and is deleted when it expires.
- {apiGroups: [""], resources: [pods], verbs: [patch, delete]}
- {apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [create]}
- {apiGroups: [""], resources: [events, secrets], verbs: [create]}
# A faulty node is cordoned, and its stateless pods are evicted.
- {apiGroups: [""], resources: [nodes], verbs: [patch]}
- {apiGroups: [""], resources: [pods/eviction], verbs: [create]}
{{- else if eq $feature "cloudnativepg"}}
# The agent promotes, demotes and fences Clusters. It creates and deletes them for drills and approved re-clones.
- {apiGroups: [postgresql.cnpg.io], resources: [clusters], verbs: [create, update, delete]}
---
# A GitOps tool that restores an old manifest could start a second primary. The agent records each role change in the
# annotation tripod.dev/replica-state, in the same update. This policy also works while the agent is down.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: tripod-agent-cloudnativepg, labels: {app.kubernetes.io/name: tripod-agent}}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - {apiGroups: [postgresql.cnpg.io], apiVersions: [v1], resources: [clusters], operations: [UPDATE]}
  matchConditions:
  - name: protected
    expression: oldObject.metadata.?annotations[?'tripod.dev/replica-state'].hasValue()
  variables:
  - name: state
    expression: object.metadata.?annotations[?'tripod.dev/replica-state'].orValue('')
  # Each of the other variables holds the values before and after the update.
  - name: name
    expression: "[oldObject, object].map(c, c.spec.?replica.?self.orValue(''))"
  - name: replica
    expression: >-
      [oldObject, object].map(c, c.spec.?replica.?enabled.orValue(c.spec.?replica.?primary.orValue('') != c.spec.?replica.?self.orValue('')))
  - name: fenced
    expression: >-
      [oldObject, object].map(c, c.metadata.?annotations[?'cnpg.io/fencedInstances'].orValue('') == '["*"]')
  - name: epoch
    expression: >-
      [oldObject, object].map(c, int('0' + c.metadata.?annotations[?'tripod.dev/replica-state'].orValue('').find('"epoch":[0-9]+').find('[0-9]+')))
  validations:
  - expression: >-
      variables.replica[1] || !variables.replica[0] && (variables.fenced[1] || !variables.fenced[0]) ||
      variables.state.contains('"phase":"Primary"') && variables.epoch[1] >= variables.epoch[0]
    reason: Forbidden
    message: >-
      the change could start a second primary. Move the primary with tripodctl, and make GitOps tools ignore spec.replica and the
      annotations cnpg.io/fencedInstances and tripod.dev/replica-state
  - expression: >-
      (variables.name[0] == '' || variables.name[1] == variables.name[0]) &&
      (variables.replica[0] || !variables.replica[1] || variables.state.contains('"phase":"Closed"'))
    reason: Forbidden
    message: >-
      Tripod manages spec.replica of this Cluster. Move the primary with tripodctl, or first run tripodctl remove protection
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: tripod-agent-cloudnativepg, labels: {app.kubernetes.io/name: tripod-agent}}
spec: {policyName: tripod-agent-cloudnativepg, validationActions: [Deny]}
{{- else if eq $feature "gateway"}}
# The gateway's callers: this API server judges them by their own rights. To be
# anybody is as good as all rights, for who holds the agent's token.
- {apiGroups: [""], resources: [users, groups, serviceaccounts], verbs: [impersonate]}
# RBAC knows no "userextras/*": uids and every key of userextras are all that is in this group to impersonate.
- {apiGroups: [authentication.k8s.io], resources: ["*"], verbs: [impersonate]}
# The same for Kubernetes 1.36 and later, which remembers for ten seconds whom the agent
# may be, and never lets it be system:masters in this way (KEP-5284). It gives nothing
# that the rules above do not.
- {apiGroups: [authentication.k8s.io], resources: ["*"], verbs: ["impersonate:user-info"]}
- apiGroups: ["*"]
  resources: ["*"]
  verbs: [{{range $i, $verb := list "get" "list" "watch" "create" "update" "patch" "delete" "deletecollection"}}{{if $i}}, {{end}}"impersonate-on:user-info:{{$verb}}"{{end}}]
- {nonResourceURLs: ["*"], verbs: ["impersonate-on:user-info:get"]}
{{- end}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: tripod-agent-{{$feature}}, labels: {app.kubernetes.io/name: tripod-agent}}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: tripod-agent-{{$feature}}}
subjects:
- {kind: ServiceAccount, name: tripod-agent, namespace: tripod-system}
{{- if and $.Values.direct (eq $feature "gateway")}}
# The hub's members themselves, by their certificates, for mode Direct.
- {apiGroup: rbac.authorization.k8s.io, kind: Group, name: "tripod:members"}
{{- end}}
---
{{- end}}
{{- end}}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: tripod-agent-extra, labels: {app.kubernetes.io/name: tripod-agent}}
aggregationRule:
  clusterRoleSelectors:
  - matchLabels: {tripod.dev/aggregate-to-agent: "true"}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: tripod-agent-extra, labels: {app.kubernetes.io/name: tripod-agent}}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: tripod-agent-extra}
subjects:
- {kind: ServiceAccount, name: tripod-agent, namespace: tripod-system}
