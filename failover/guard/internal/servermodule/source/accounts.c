/* Who the current session is. */
#include <stdio.h>

#include "module.h"

typedef struct {
	const char *text;
	size_t length;
} string;

extern const char *mariadb_account(THD *, size_t *length) SERVER("thd_priv_user");
extern bool mysql_security_context(THD *, void **context) SERVER("_Z24thd_get_security_contextP3THDPP16Security_context");
extern bool mysql_security_option(void *context, const char *name, void *value) SERVER("_Z27security_context_get_optionP16Security_contextPKcPv");

bool is_guard(void)
{
	long long value;
	int is_null;

	return get_user_var_int("tripod_guard", &value, &is_null) == 0 && !is_null;
}

struct account account_of(THD *thd)
{
	struct account account;
	string user = {NULL, 0};
	void *context;

	if (mariadb_account)
		user.text = mariadb_account(thd, &user.length);
	else if (!mysql_security_context(thd, &context))
		mysql_security_option(context, "priv_user", &user);
	snprintf(account.name, sizeof account.name, "%.*s", (int)user.length, user.text ? user.text : "");
	return account;
}

bool install_accounts(void)
{
	REQUIRE(get_user_var_int);
	REQUIRE(mariadb_account || (mysql_security_context && mysql_security_option));
	return true;
}
