archive:
  items:
  - data:
      records.jsonl: |
        {"sequence":1,"previous":"sha256:da33b844236d6f557b7292a3141d02ddd6fddda75169fe83738712bb8e845008","run":"namespaces/pay/releaseOrders/friday/uid-1","kind":"Order","subject":"","text":"Ann created the order.","at":"2026-11-21T10:00:00Z","by":"hub-1","hash":"sha256:152afecd39e61386d4e4d55169bf6c99d0a62a6dac854742ce0fdeb19fa7bcf3"}
        {"sequence":2,"previous":"sha256:152afecd39e61386d4e4d55169bf6c99d0a62a6dac854742ce0fdeb19fa7bcf3","run":"namespaces/pay/releaseOrders/friday/uid-1","kind":"Phase","subject":"Succeeded","text":"A <truncated> character: ?","at":"2026-11-21T10:00:00Z","by":"hub-1","hash":"sha256:74e287b3ab734495f862a2292550f4a4fe155a8d405b764909689b8379c34485"}
    metadata:
      annotations:
        tripod.dev/evidence-head: sha256:74e287b3ab734495f862a2292550f4a4fe155a8d405b764909689b8379c34485
        tripod.dev/evidence-signature: FaFCDTMxchbfGZ3YpLnxRidMJnCIXOFxPU7Nce5ZHVuwKVmvP1Jn4jQVAmRtDIKPrDFHU53tSbGj59ljMmIuBA==
      name: release-evidence-pay.friday.uid-1
      namespace: tripod-system
      resourceVersion: "1"
  metadata: {}
exported:
  chain: namespaces/pay/releaseOrders/friday/uid-1
  head: sha256:74e287b3ab734495f862a2292550f4a4fe155a8d405b764909689b8379c34485
  records:
  - at: "2026-11-21T10:00:00Z"
    by: hub-1
    hash: sha256:152afecd39e61386d4e4d55169bf6c99d0a62a6dac854742ce0fdeb19fa7bcf3
    kind: Order
    previous: sha256:da33b844236d6f557b7292a3141d02ddd6fddda75169fe83738712bb8e845008
    run: namespaces/pay/releaseOrders/friday/uid-1
    sequence: 1
    subject: ""
    text: Ann created the order.
  - at: "2026-11-21T10:00:00Z"
    by: hub-1
    hash: sha256:74e287b3ab734495f862a2292550f4a4fe155a8d405b764909689b8379c34485
    kind: Phase
    previous: sha256:152afecd39e61386d4e4d55169bf6c99d0a62a6dac854742ce0fdeb19fa7bcf3
    run: namespaces/pay/releaseOrders/friday/uid-1
    sequence: 2
    subject: Succeeded
    text: 'A <truncated> character: ?'
  signature: FaFCDTMxchbfGZ3YpLnxRidMJnCIXOFxPU7Nce5ZHVuwKVmvP1Jn4jQVAmRtDIKPrDFHU53tSbGj59ljMmIuBA==
key: fa1RsF0YmQF5bLhs6dReTDJyIwb5OTEqszzu9XNAVn4=
order:
  metadata:
    name: friday
    namespace: pay
    uid: uid-1
  spec:
    applications: null
  status:
    evidence:
      head: sha256:74e287b3ab734495f862a2292550f4a4fe155a8d405b764909689b8379c34485
      recent: |
        {"sequence":1,"previous":"sha256:da33b844236d6f557b7292a3141d02ddd6fddda75169fe83738712bb8e845008","run":"namespaces/pay/releaseOrders/friday/uid-1","kind":"Order","subject":"","text":"Ann created the order.","at":"2026-11-21T10:00:00Z","by":"hub-1","hash":"sha256:152afecd39e61386d4e4d55169bf6c99d0a62a6dac854742ce0fdeb19fa7bcf3"}
        {"sequence":2,"previous":"sha256:152afecd39e61386d4e4d55169bf6c99d0a62a6dac854742ce0fdeb19fa7bcf3","run":"namespaces/pay/releaseOrders/friday/uid-1","kind":"Phase","subject":"Succeeded","text":"A <truncated> character: ?","at":"2026-11-21T10:00:00Z","by":"hub-1","hash":"sha256:74e287b3ab734495f862a2292550f4a4fe155a8d405b764909689b8379c34485"}
      records: 2
      signature: FaFCDTMxchbfGZ3YpLnxRidMJnCIXOFxPU7Nce5ZHVuwKVmvP1Jn4jQVAmRtDIKPrDFHU53tSbGj59ljMmIuBA==
    phase: Succeeded
