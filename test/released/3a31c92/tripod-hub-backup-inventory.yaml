annotations:
  tripod.dev/inventory: '{"fileClaims":["papers"],"emptyClaims":["spare"],"ephemeralClaims":["scanner-tmp"],"pods":["scanner"],"pullSecrets":["registry"],"dependencies":[{"kind":"Admission"}],"hookWarning":"no
    hook covers papers","footprint":{"usage":{"pods":"3"},"samples":[{"of":"Pod scanner","labels":{"app":"scanner"},"annotations":{"team":"files"},"pod":{"containers":null,"serviceAccountName":"scanner"}},{"of":"PersistentVolumeClaim
    papers","claim":{"resources":{},"storageClassName":"fast"}}],"quotas":["team"],"hasLimitRange":true}}'
