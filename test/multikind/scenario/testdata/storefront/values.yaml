replicas: 1
greeting: first
banner: true
domain: north-1.example.test
