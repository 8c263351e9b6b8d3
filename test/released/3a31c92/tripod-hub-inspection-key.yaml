publicKey: 1Js7A8r92UFQY9f+RIf5RarbF2QQMXBku/ztJhuz7xU=
secrets:
  items:
  - data:
      seed: NlYrKEbJQYVu60s2zC3uGndHMkPBOEz7WPSGktq2Gg4=
    metadata:
      name: tripod-inspection-key
      namespace: tripod-system
      resourceVersion: "1"
  metadata: {}
