/*
 * Only Tripod's standbys acknowledge commits. A replica offers acknowledgements by setting a user
 * variable before it requests the binlog, so that statement fails for any other account.
 */
#include <stdio.h>
#include <string.h>

#include "module.h"

typedef struct set_var_user set_var_user;
typedef struct {
	const char *text;
	size_t length;
} string;

extern void *set_var_user_vtable[] SERVER("_ZTV12set_var_user");
extern int set_var_user_check(set_var_user *, THD *) SERVER("_ZN12set_var_user5checkEP3THD");
extern void raise_error(unsigned code, const char *message, unsigned long flags) SERVER("my_message_sql");
extern const char *mariadb_account(THD *, size_t *length) SERVER("thd_priv_user");
extern bool mysql_security_context(THD *, void **context) SERVER("_Z24thd_get_security_contextP3THDPP16Security_context");
extern bool mysql_security_option(void *context, const char *name, void *value) SERVER("_Z27security_context_get_optionP16Security_contextPKcPv");

#define ER_SPECIFIC_ACCESS_DENIED_ERROR 1227
/* This is server.StandbyPrefix. */
#define STANDBY_PREFIX "tripod_standby_"

static string account_of(THD *thd)
{
	string account = {NULL, 0};
	void *context;

	if (mariadb_account)
		account.text = mariadb_account(thd, &account.length);
	else if (!mysql_security_context(thd, &context))
		mysql_security_option(context, "priv_user", &account);
	return account.text ? account : (string){"", 0};
}

static bool has_variable(const char *name)
{
	long long value;
	int is_null;

	return get_user_var_int(name, &value, &is_null) == 0;
}

/* The server's check creates the variable as NULL. It assigns a value only if all checks of the statement pass. */
static int wrap_check(set_var_user *assignment, THD *thd)
{
	int result = set_var_user_check(assignment, thd);

	if (result != 0 || !(has_variable("rpl_semi_sync_slave") || has_variable("rpl_semi_sync_replica")) || is_guard())
		return result;
	string account = account_of(thd);
	char name[400];

	snprintf(name, sizeof name, "%.*s", (int)account.length, account.text);
	if (strncmp(name, STANDBY_PREFIX, strlen(STANDBY_PREFIX)) == 0)
		return 0;
	raise_error(ER_SPECIFIC_ACCESS_DENIED_ERROR,
		"Only Tripod's standbys may acknowledge commits. Turn off semi-synchronous replication on this replica", 0);
	report("replica", name);
	return -1;
}

bool install_replicas(void)
{
	REQUIRE(raise_error && get_user_var_int);
	REQUIRE(mariadb_account || (mysql_security_context && mysql_security_option));
	WRAP(set_var_user_vtable, set_var_user_check, wrap_check);
	return true;
}
