# Mutual TLS between gateways. Traefik 3.7 ignores a Gateway's spec.tls, so its file provider configures both ends.
# The certificate files come from the Secret edge/tripod-peer-tls, which you create: see docs/gateway-api.md.
apiVersion: v1
kind: ConfigMap
metadata: {name: traefik-peer, namespace: edge}
data:
  peer.yaml: |
    # Incoming: verify the client certificate, then pass the connection to the listener "peer" on loopback.
    tcp:
      routers:
        tripod-peer:
          entryPoints: [peertls]
          rule: HostSNI(`peer.tripod.internal`)
          tls: {options: tripod-peer}
          service: tripod-peer
      services:
        tripod-peer:
          loadBalancer:
            servers: [{address: "127.0.0.1:9443"}]
    tls:
      certificates:
      - {certFile: /etc/traefik-peer/tls.crt, keyFile: /etc/traefik-peer/tls.key}
      # Without a default certificate, Traefik generates an RSA key at every route change, which delays the change
      # by hundreds of milliseconds. Remove this store if you create a TLSStore named default.
      stores:
        default:
          defaultCertificate: {certFile: /etc/traefik-peer/tls.crt, keyFile: /etc/traefik-peer/tls.key}
      options:
        tripod-peer:
          minVersion: VersionTLS13
          clientAuth: {clientAuthType: RequireAndVerifyClientCert, caFiles: [/etc/traefik-peer/ca.crt]}
    http:
      # Outgoing: the agent's TraefikServices refer to this transport as tripod-peer@file.
      serversTransports:
        tripod-peer:
          serverName: peer.tripod.internal
          rootCAs: [/etc/traefik-peer/ca.crt]
          certificates:
          - {certFile: /etc/traefik-peer/tls.crt, keyFile: /etc/traefik-peer/tls.key}
          # HTTP/2 pings end the requests that wait for a data center that has lost power.
          forwardingTimeouts: {dialTimeout: 3s, readIdleTimeout: 2s, pingTimeout: 5s, idleConnTimeout: 90s}
      services:
        ready:
          weighted:
            services: [{name: ping@internal}]
