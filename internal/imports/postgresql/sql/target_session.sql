-- Keeps passwords out of the server log and the statistics views, and keeps imported event triggers from firing.
SELECT count(set_config(name, value, false)) FROM (VALUES
    ('log_statement', 'none'), ('log_min_error_statement', 'panic'), ('log_min_duration_statement', '-1'), ('log_min_duration_sample', '-1'),
    ('log_transaction_sample_rate', '0'), ('pgaudit.log', 'none'), ('auto_explain.log_min_duration', '-1'), ('pg_stat_statements.track', 'none'),
    ('track_activities', 'off'), ('session_replication_role', 'replica'), ('client_connection_check_interval', '1s')
) wanted(name, value) WHERE current_setting(name, true) IS NOT NULL
