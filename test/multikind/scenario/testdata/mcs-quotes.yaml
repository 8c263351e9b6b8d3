# A server that answers with the name of its cluster, and is ready unless /tmp/unready exists.
apiVersion: v1
kind: Pod
metadata: {name: quotes, namespace: shop, labels: {app: quotes}}
spec:
  terminationGracePeriodSeconds: 1
  containers:
  - name: server
    image: alpine/socat:1.7.4.4
    command: [socat, -U, "TCP-LISTEN:8080,reuseaddr,fork", "SYSTEM:echo CLUSTER"]
    readinessProbe: {exec: {command: [test, "!", -e, /tmp/unready]}, periodSeconds: 1, timeoutSeconds: 10, failureThreshold: 1}
---
apiVersion: v1
kind: Service
metadata: {name: quotes, namespace: shop}
spec:
  selector: {app: quotes}
  ports: [{port: 80, targetPort: 8080}]
