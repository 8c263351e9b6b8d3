# The head of the OpenAPI description.
openapiOptions:
  file:
  - file: hub/v1/fleet.proto
    option:
      info: {title: Tripod, version: v1}
      schemes: [HTTPS]
      securityDefinitions:
        security:
          bearer: {type: TYPE_API_KEY, in: IN_HEADER, name: Authorization}
      security: [{securityRequirement: {bearer: {}}}]
