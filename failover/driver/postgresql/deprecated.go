package postgresql

// ParameterSecret is the member parameter that names the Secret with the credentials.
//
// Deprecated: every driver shares the parameter.
const ParameterSecret = "credentialsSecret"
