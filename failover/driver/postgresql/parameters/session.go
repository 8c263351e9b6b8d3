package parameters

// Session are the settings of Tripod's own sessions. They win over what a user has chosen for
// the whole server: a time-out or a strict isolation must not blind the agent or the guard.
func Session() map[string]string {
	return map[string]string{
		"client_encoding":                     "UTF8",
		"datestyle":                           "ISO",
		"default_transaction_isolation":       "read committed",
		"default_transaction_read_only":       "off",
		"idle_in_transaction_session_timeout": "0",
		"idle_session_timeout":                "0",
		"lock_timeout":                        "0",
		"password_encryption":                 "scram-sha-256",
		"search_path":                         "pg_catalog",
		"standard_conforming_strings":         "on",
		"statement_timeout":                   "0",
	}
}
