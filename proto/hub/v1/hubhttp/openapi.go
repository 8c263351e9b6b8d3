package hubhttp

import _ "embed"

// OpenAPI describes the routes, in version 2 of the specification.
//
//go:embed hub.swagger.json
var OpenAPI []byte
