apiVersion: apps/v1
kind: Deployment
metadata: {name: traefik, namespace: edge}
spec:
  replicas: 2
  strategy:
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  selector:
    matchLabels: {app.kubernetes.io/name: traefik}
  template:
    metadata:
      labels: {app.kubernetes.io/name: traefik}
    spec:
      serviceAccountName: traefik
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
        labelSelector:
          matchLabels: {app.kubernetes.io/name: traefik}
      containers:
      - name: traefik
        image: docker.io/library/traefik:v3.7
        command: [traefik]
        args:
        - --global.checkNewVersion=false
        - --global.sendAnonymousUsage=false
        - --ping.manualRouting=true
        # The default delays each route change by up to 2 s.
        - --providers.providersThrottleDuration=10ms
        # Traefik writes the status of a changed route before it serves the route. From 3.7.3 on, add
        # --providers.kubernetesGateway.qps=-1 to lift the rate limit of those writes. Older versions reject the flag.
        - --providers.kubernetesGateway.statusAddress.service.namespace=edge
        - --providers.kubernetesGateway.statusAddress.service.name=public
        - --providers.kubernetesGateway.crossProviderNamespaces=edge
        - --providers.kubernetesCRD.allowEmptyServices=true
        - --providers.kubernetesCRD.disableClusterScopeResources=true
        - --providers.file.directory=/etc/traefik-peer
        # The default readTimeout ends gRPC streams and uploads after 60 s.
        - --entryPoints.web.address=:8000
        - --entryPoints.web.asDefault=true
        - --entryPoints.web.transport.respondingTimeouts.readTimeout=1h
        - --entryPoints.web.transport.lifeCycle.requestAcceptGraceTimeout=5s
        - --entryPoints.websecure.address=:8443
        - --entryPoints.websecure.asDefault=true
        - --entryPoints.websecure.transport.respondingTimeouts.readTimeout=1h
        - --entryPoints.websecure.transport.lifeCycle.requestAcceptGraceTimeout=5s
        - --entryPoints.peertls.address=:9444
        - --entryPoints.peertls.transport.lifeCycle.requestAcceptGraceTimeout=5s
        # This entry point must stay on loopback: it trusts its clients, which peertls has authenticated.
        - --entryPoints.peer.address=127.0.0.1:9443
        - --entryPoints.peer.forwardedHeaders.trustedIPs=127.0.0.0/8
        - --entryPoints.peer.forwardedHeaders.notAppendXForwardedFor=true
        - --entryPoints.peer.transport.respondingTimeouts.readTimeout=0
        - --entryPoints.peer.transport.lifeCycle.requestAcceptGraceTimeout=5s
        ports:
        - {name: web, containerPort: 8000}
        - {name: websecure, containerPort: 8443}
        - {name: peertls, containerPort: 9444}
        # The HTTPRoute "ready" answers this probe, so a pod is not ready before it has loaded its routes.
        readinessProbe:
          httpGet: {path: /.well-known/tripod/ready, port: 8000}
          periodSeconds: 1
          timeoutSeconds: 3
        volumeMounts:
        - {name: peer, mountPath: /etc/traefik-peer, readOnly: true}
        securityContext:
          runAsNonRoot: true
          runAsUser: 65532
          readOnlyRootFilesystem: true
          allowPrivilegeEscalation: false
          capabilities: {drop: [ALL]}
          seccompProfile: {type: RuntimeDefault}
        resources:
          requests: {cpu: 100m, memory: 128Mi}
      volumes:
      # Traefik watches this directory, so it loads a renewed certificate without a restart.
      - name: peer
        projected:
          sources:
          - configMap: {name: traefik-peer}
          - secret: {name: tripod-peer-tls, optional: true}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: traefik, namespace: edge}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: traefik}
---
# The agent finds the gateway pods through the Service that has the Gateway's name.
apiVersion: v1
kind: Service
metadata: {name: public, namespace: edge}
spec:
  type: LoadBalancer
  selector: {app.kubernetes.io/name: traefik}
  ports:
  - {name: web, port: 80, targetPort: 8000}
  - {name: websecure, port: 443, targetPort: 8443}
  - {name: peer, port: 9443, targetPort: 9444}
