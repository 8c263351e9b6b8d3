items:
- data:
    dataset: files/papers
    memory: '{"incarnation":2,"epoch":7,"revision":1043,"part":"Restoring","used":true,"backup":"papers-south-1-20261121-180000-5f3c9a1e","restore":"papers-7-2","failures":1}'
  metadata:
    name: restore.files.8bddf4c0f769a012
    namespace: tripod-system
    resourceVersion: "1"
metadata: {}
