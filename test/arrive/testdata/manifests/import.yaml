apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: import}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: batch/v1
kind: Job
metadata: {name: import, labels: {app: import}}
spec:
  backoffLimit: 2
  template:
    spec: {restartPolicy: Never, containers: [{name: import, image: "import:1"}]}
---
apiVersion: v1
kind: Pod
metadata: {name: check}
spec: {restartPolicy: Never, containers: [{name: check, image: "check:1"}]}
