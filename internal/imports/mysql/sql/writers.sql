-- The accounts with privileges on the database or with global write privileges, directly or through roles.
WITH RECURSIVE privileged (user, host) AS (
	SELECT user, host FROM mysql.user
	WHERE 'Y' IN (insert_priv, update_priv, delete_priv, create_priv, drop_priv, alter_priv, execute_priv) OR @@mandatory_roles <> ''
	UNION SELECT user, host FROM mysql.db WHERE :database LIKE db OR db = :database
	UNION SELECT user, host FROM mysql.tables_priv WHERE db = :database
	UNION SELECT user, host FROM mysql.procs_priv WHERE db = :database
	UNION SELECT to_user, to_host FROM mysql.role_edges JOIN privileged ON from_user = user AND from_host = host
)
SELECT user AS name, host AS origin, account_locked AS locked FROM mysql.user JOIN privileged USING (user, host)
WHERE user NOT LIKE 'tripod\_%' AND (user, host) <> ('root', 'localhost')
