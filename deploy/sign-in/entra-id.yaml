# docs/sign-in.md describes the app registration in Entra ID.
apiVersion: apiserver.config.k8s.io/v1
kind: AuthenticationConfiguration
jwt:
- issuer:
    url: https://login.microsoftonline.com/TENANT_ID/v2.0
    audiences: [CLIENT_ID]
  claimMappings:
    # Entra ID does not verify the claim email, and sends no email_verified.
    username: {claim: preferred_username, prefix: "oidc:"}
    uid: {claim: oid}
    groups: {expression: "dyn(claims.?roles.orValue([])).map(r, 'oidc:' + string(r))"}
