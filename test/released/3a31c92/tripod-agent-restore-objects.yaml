items:
- data:
    dataset: files/papers
    memory: '{"incarnation":0,"epoch":0,"revision":0,"part":"Starting","objects":{"attempt":2,"refusal":"the
      quota is exceeded","resumes":1,"accepted":true}}'
  metadata:
    name: restore.files.8bddf4c0f769a012
    namespace: tripod-system
    resourceVersion: "1"
metadata: {}
