apiVersion: v1
kind: Service
metadata:
  name: api
  namespace: pay
  annotations:
    tripod.dev/filled-in: '{"/spec/sessionAffinity":"None","/spec/type":"ClusterIP","/spec/ports/1/protocol":"TCP"}'
spec:
  type: NodePort
  clusterIP: 10.0.0.7
  sessionAffinity: None
  ports:
  - {name: http, port: 80, protocol: TCP, nodePort: 30080}
  - {name: admin, port: 81, protocol: TCP}
