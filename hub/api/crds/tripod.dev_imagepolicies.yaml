---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: imagepolicies.tripod.dev
spec:
  group: tripod.dev
  names:
    kind: ImagePolicy
    listKind: ImagePolicyList
    plural: imagepolicies
    singular: imagepolicy
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.verification.mode
      name: Verification
      type: string
    - jsonPath: .spec.pull
      name: Pull
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          ImagePolicy makes every target cluster of a Placement check that it could pull the Placement's images. It can also
          require that images are signed and scanned before they are deployed. An image must satisfy all policies that apply.
        properties:
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this representation of an object.
              Servers should convert recognized schemas to the latest internal value, and
              may reject unrecognized values.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
            type: string
          kind:
            description: |-
              Kind is a string value representing the REST resource this object represents.
              Servers may infer this from the endpoint the client submits requests to.
              Cannot be updated.
              In CamelCase.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
            type: string
          metadata:
            type: object
          spec:
            description: Spec lists the registries and the requirements.
            properties:
              intervalSeconds:
                default: 30
                description: IntervalSeconds is the time between two checks of a Placement's
                  images.
                format: int32
                maximum: 86400
                minimum: 1
                type: integer
              namespaces:
                description: Namespaces limits the policy to the Placements in these
                  namespaces.
                items:
                  maxLength: 63
                  type: string
                maxItems: 256
                type: array
                x-kubernetes-list-type: set
              pull:
                default: OnDemand
                description: Pull is OnDemand, or Ahead to pull the images to all
                  nodes that could run them.
                enum:
                - OnDemand
                - Ahead
                type: string
              registries:
                description: Registries are the only registries that agents contact.
                items:
                  description: ImageRegistry is a registry that agents may contact.
                  properties:
                    additionalHosts:
                      description: AdditionalHosts are the token servers and object
                        stores to which the registry may redirect an agent.
                      items:
                        maxLength: 260
                        type: string
                      maxItems: 16
                      type: array
                      x-kubernetes-list-type: set
                    caBundle:
                      description: CABundle holds the PEM certificates that agents
                        trust for this registry, instead of the system's.
                      maxLength: 32768
                      type: string
                    centers:
                      description: |-
                        Centers lists the data centers that can each serve the registry alone. A name that is not a center of the fleet,
                        such as internet, stands for a place outside it. Without this field, preflight cannot prove that the registry survives.
                      items:
                        maxLength: 63
                        type: string
                      maxItems: 16
                      type: array
                      x-kubernetes-list-type: set
                    host:
                      description: Host is the registry's name in image references,
                        with the port if they have one.
                      maxLength: 260
                      minLength: 1
                      type: string
                    mirrors:
                      description: Mirrors repeat the mirror configuration of the
                        clusters' container runtimes. A cluster asks the first one
                        that selects it.
                      items:
                        description: ImageMirror is the host from which some clusters
                          pull a registry's images.
                        properties:
                          centers:
                            description: Centers lists the data centers that can each
                              serve the mirror alone.
                            items:
                              maxLength: 63
                              type: string
                            maxItems: 16
                            type: array
                            x-kubernetes-list-type: set
                          clusters:
                            description: Clusters selects the clusters that use the
                              mirror.
                            properties:
                              centers:
                                description: Centers selects the clusters in any of
                                  these centers.
                                items:
                                  type: string
                                maxItems: 64
                                type: array
                              labelSelector:
                                description: LabelSelector selects clusters by their
                                  labels.
                                properties:
                                  matchExpressions:
                                    description: matchExpressions is a list of label
                                      selector requirements. The requirements are
                                      ANDed.
                                    items:
                                      description: |-
                                        A label selector requirement is a selector that contains values, a key, and an operator that
                                        relates the key and values.
                                      properties:
                                        key:
                                          description: key is the label key that the
                                            selector applies to.
                                          type: string
                                        operator:
                                          description: |-
                                            operator represents a key's relationship to a set of values.
                                            Valid operators are In, NotIn, Exists and DoesNotExist.
                                          type: string
                                        values:
                                          description: |-
                                            values is an array of string values. If the operator is In or NotIn,
                                            the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                            the values array must be empty. This array is replaced during a strategic
                                            merge patch.
                                          items:
                                            type: string
                                          type: array
                                          x-kubernetes-list-type: atomic
                                      required:
                                      - key
                                      - operator
                                      type: object
                                    type: array
                                    x-kubernetes-list-type: atomic
                                  matchLabels:
                                    additionalProperties:
                                      type: string
                                    description: |-
                                      matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                      map is equivalent to an element of matchExpressions, whose key field is "key", the
                                      operator is "In", and the values array contains only "value". The requirements are ANDed.
                                    type: object
                                type: object
                                x-kubernetes-map-type: atomic
                              names:
                                description: Names selects these clusters.
                                items:
                                  type: string
                                maxItems: 256
                                type: array
                              regions:
                                description: Regions selects the clusters in any of
                                  these regions.
                                items:
                                  type: string
                                maxItems: 64
                                type: array
                            type: object
                          host:
                            description: Host is the mirror's name, with an optional
                              port.
                            maxLength: 260
                            minLength: 1
                            type: string
                          kind:
                            description: Kind is Replica, the default, for a mirror
                              that holds its own copies, or ProxyCache for one that
                              needs the registry.
                            enum:
                            - Replica
                            - ProxyCache
                            type: string
                          path:
                            description: Path precedes the names of the registry's
                              repositories in the mirror, such as the name of a Harbor
                              project.
                            maxLength: 255
                            pattern: ^[a-z0-9]+([-._/]+[a-z0-9]+)*$
                            type: string
                        required:
                        - clusters
                        - host
                        type: object
                      maxItems: 32
                      type: array
                      x-kubernetes-list-type: atomic
                    protocol:
                      default: HTTPS
                      description: Protocol is HTTPS, or HTTP, which sends pull secrets
                        unencrypted.
                      enum:
                      - HTTPS
                      - HTTP
                      type: string
                    signatureRepository:
                      description: |-
                        SignatureRepository is the repository in this registry that holds all signatures and attestations, as in cosign's
                        COSIGN_REPOSITORY without the host. By default they are beside each image.
                      maxLength: 255
                      pattern: ^[a-z0-9]+([-._/]+[a-z0-9]+)*$
                      type: string
                  required:
                  - host
                  type: object
                maxItems: 32
                minItems: 1
                type: array
                x-kubernetes-list-map-keys:
                - host
                x-kubernetes-list-type: map
              verification:
                description: Verification requires a cosign signature.
                properties:
                  exemptRepositories:
                    description: ExemptRepositories need no verification. Each is
                      an image name without a tag or digest.
                    items:
                      maxLength: 512
                      type: string
                    maxItems: 128
                    type: array
                    x-kubernetes-list-type: set
                  mode:
                    default: Enforce
                    description: Mode is Enforce, which deploys only verified images
                      and pins them to their digests, or Audit, which only reports.
                    enum:
                    - Enforce
                    - Audit
                    type: string
                  publicKeys:
                    description: PublicKeys are PEM keys, such as cosign.pub. One
                      of them must have signed the image.
                    items:
                      maxLength: 4096
                      type: string
                    maxItems: 16
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: atomic
                  scan:
                    description: Scan also requires an attestation from `cosign attest
                      --type vuln`.
                    properties:
                      maxAgeHours:
                        description: MaxAgeHours limits the scan's age. By default
                          any age is accepted.
                        format: int32
                        maximum: 87600
                        minimum: 1
                        type: integer
                      publicKeys:
                        description: PublicKeys are the scanner's PEM keys. The default
                          is the keys that sign images.
                        items:
                          maxLength: 4096
                          type: string
                        maxItems: 16
                        type: array
                        x-kubernetes-list-type: atomic
                      rejectSeverities:
                        description: RejectSeverities refuses an image with a finding
                          of one of these severities. It requires a report in Trivy's
                          format.
                        items:
                          enum:
                          - UNKNOWN
                          - LOW
                          - MEDIUM
                          - HIGH
                          - CRITICAL
                          type: string
                        maxItems: 5
                        type: array
                        x-kubernetes-list-type: set
                    type: object
                required:
                - publicKeys
                type: object
            required:
            - registries
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources: {}
