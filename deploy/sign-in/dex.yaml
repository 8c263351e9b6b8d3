# docs/sign-in.md describes the client in Dex.
apiVersion: apiserver.config.k8s.io/v1
kind: AuthenticationConfiguration
jwt:
- issuer:
    url: https://dex.example.test
    audiences: [tripod]
  claimMappings:
    username: {expression: "'oidc:' + claims.email"}
    groups: {expression: "dyn(claims.?groups.orValue([])).map(g, 'oidc:' + string(g))"}
  claimValidationRules:
  - {expression: "claims.?email_verified.orValue(false) == true", message: the provider has not verified the email address}
