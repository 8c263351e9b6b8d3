apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: traefik}
spec: {controllerName: traefik.io/gateway-controller}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: public, namespace: edge}
spec:
  gatewayClassName: traefik
  # For HTTPS clients, add a listener on port 8443 with your certificate.
  listeners:
  - name: web
    port: 8000
    protocol: HTTP
    allowedRoutes: {namespaces: {from: All}}
  # Other gateways reach this listener only through mutual TLS: see 10-peer-tls.yaml.
  - name: peer
    port: 9443
    protocol: HTTP
    allowedRoutes: {namespaces: {from: All}}
---
# The readiness probe passes through Traefik's Gateway, CRD and file providers, so it succeeds only when all have loaded.
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: ready, namespace: edge}
spec:
  parentRefs: [{name: public, sectionName: web}]
  rules:
  - matches: [{path: {type: Exact, value: /.well-known/tripod/ready}}]
    backendRefs: [{group: traefik.io, kind: TraefikService, name: ready}]
---
apiVersion: traefik.io/v1alpha1
kind: TraefikService
metadata: {name: ready, namespace: edge}
spec:
  weighted:
    services: [{kind: TraefikService, name: ready@file}]
