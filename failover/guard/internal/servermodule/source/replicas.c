/*
 * Only Tripod's standbys acknowledge commits. A replica offers acknowledgements by setting a user
 * variable before it requests the binlog, so that statement fails for any other account.
 */
#include "module.h"

typedef struct set_var_user set_var_user;

extern void *set_var_user_vtable[] SERVER("_ZTV12set_var_user");
extern int set_var_user_check(set_var_user *, THD *) SERVER("_ZN12set_var_user5checkEP3THD");

/* This is server.StandbyPrefix. */
#define STANDBY_PREFIX "tripod_standby_"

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
	struct account account = account_of(thd);

	if (HAS_PREFIX(account.name, STANDBY_PREFIX))
		return 0;
	raise_error(ER_SPECIFIC_ACCESS_DENIED_ERROR,
		"Only Tripod's standbys may acknowledge commits. Turn off semi-synchronous replication on this replica", 0);
	report("replica", account.name);
	return -1;
}

bool install_replicas(void)
{
	REQUIRE(raise_error);
	WRAP(set_var_user_vtable, set_var_user_check, wrap_check);
	return true;
}
