-- Overrides the settings of roles and databases that would interrupt an import, or change the text form of a value.
SELECT count(set_config(name, value, false)) FROM (VALUES
    ('statement_timeout', '0'), ('lock_timeout', '0'), ('transaction_timeout', '0'), ('idle_session_timeout', '0'),
    ('idle_in_transaction_session_timeout', '0'), ('default_transaction_read_only', 'off'), ('default_transaction_isolation', 'read committed'),
    ('synchronous_commit', 'on'), ('row_security', 'off'), ('client_min_messages', 'error'), ('jit', 'off'), ('quote_all_identifiers', 'off'),
    ('TimeZone', 'UTC'), ('DateStyle', 'ISO, MDY'), ('IntervalStyle', 'postgres'), ('extra_float_digits', '3'), ('bytea_output', 'hex'),
    ('lc_monetary', 'C'), ('standard_conforming_strings', 'on'), ('tcp_keepalives_idle', '10'), ('tcp_keepalives_interval', '5')
) wanted(name, value) WHERE current_setting(name, true) IS NOT NULL
