/*
 * Only Tripod changes the settings on which durability depends. For any other session, SET leaves them
 * unchanged and raises a warning. An error would end the scripts that tune a server before a bulk load.
 *
 * On a read-only server, a session's setting raises an error instead. The statements that follow it are
 * meant to stay out of the binlog or to skip a transaction, and would make the replica diverge.
 */
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#include "module.h"

typedef struct set_var set_var;
/* sys_var is a system variable. Only its vtable pointer is known. */
typedef struct {
	void **vtable;
} sys_var;
typedef bool update_method(sys_var *, THD *, set_var *);

extern void *set_var_vtable[] SERVER("_ZTV7set_var");
extern int set_var_update(set_var *, THD *) SERVER("_ZN7set_var6updateEP3THD");
extern void *pluginvar_vtable[] SERVER("_ZTV17sys_var_pluginvar");
extern update_method pluginvar_global_update SERVER("_ZN17sys_var_pluginvar13global_updateEP3THDP7set_var");
extern update_method pluginvar_session_update SERVER("_ZN17sys_var_pluginvar14session_updateEP3THDP7set_var");
extern sys_var *find_sys_var(const char *name, size_t length) SERVER("_Z19intern_find_sys_varPKcm");
extern void mariadb_push_warning(THD *, int level, unsigned code, const char *)
	SERVER("_Z12push_warningP3THDN21Sql_state_errno_level18enum_warning_levelEjPKc");
extern void mysql_push_warning(THD *, int level, unsigned code, const char *)
	SERVER("_Z12push_warningP3THDN13Sql_condition19enum_severity_levelEjPKc");
/* These are small integers of various widths, and both architectures store the low byte first. */
extern volatile char is_read_only SERVER("opt_readonly");
extern volatile char has_started SERVER("mysqld_server_started");

#define LEVEL_WARNING 1
#define ER_UNKNOWN_ERROR 1105
/* A vtable's symbol begins with the offset to the top and the type information. */
#define VTABLE_HEADER 2
#define MAX_SETTINGS 32
/* The agent's sessions turn off their binlog, and those of earlier releases do not set the guard's variable. */
#define TRIPOD_PREFIX "tripod_"

/* These are the fields of Settings in module.go. */
enum scope { GLOBAL, SESSION, REPLICA_SESSION };

static struct setting {
	char name[80];
	enum scope scope;
	/* These are set once the variable has been found. Other variables of its class share the slot. */
	sys_var *variable;
	void **slot;
	update_method *original;
} settings[MAX_SETTINGS];
static int setting_count;

/* The positions of the two methods, which are the same in all subclasses of sys_var. */
static ptrdiff_t global_index, session_index;

/* These pass through the server's code between wrap_update and intercept. */
static THREAD_LOCAL bool is_client;
static THREAD_LOCAL const struct setting *intercepted;

static update_method *original_of(void **slot)
{
	for (int i = 0; i < setting_count; i++)
		if (__atomic_load_n(&settings[i].slot, __ATOMIC_ACQUIRE) == slot)
			return settings[i].original;
	return NULL;
}

static bool applies(const struct setting *setting, THD *thd)
{
	if (setting->scope == GLOBAL)
		return true;
	struct account account = account_of(thd);

	return (setting->scope == SESSION || is_read_only) && !HAS_PREFIX(account.name, TRIPOD_PREFIX);
}

/* The server may hold LOCK_global_system_variables here, so this must neither block nor call is_guard. */
static bool intercept(void **slot, sys_var *variable, THD *thd, set_var *assignment)
{
	for (int i = 0; is_client && i < setting_count; i++)
		if (settings[i].variable == variable && settings[i].slot == slot && applies(&settings[i], thd)) {
			intercepted = &settings[i];
			return false;
		}
	return original_of(slot)(variable, thd, assignment);
}

static bool wrap_global_update(sys_var *variable, THD *thd, set_var *assignment)
{
	return intercept(variable->vtable + global_index, variable, thd, assignment);
}

static bool wrap_session_update(sys_var *variable, THD *thd, set_var *assignment)
{
	return intercept(variable->vtable + session_index, variable, thd, assignment);
}

static void protect(struct setting *setting)
{
	sys_var *variable = setting->variable ? NULL : find_sys_var(setting->name, strlen(setting->name));

	if (!variable)
		return;
	bool is_global = setting->scope == GLOBAL;
	void **slot = variable->vtable + (is_global ? global_index : session_index);
	update_method *original = original_of(slot);

	setting->variable = variable;
	setting->original = original ? original : (update_method *)*slot;
	__atomic_store_n(&setting->slot, slot, __ATOMIC_RELEASE);
	if (!original && !replace_slot(slot, is_global ? wrap_global_update : wrap_session_update))
		report("unsupported", setting->name);
}

/* The variables do not exist yet when the module is loaded. */
static void protect_all(void)
{
	for (int i = 0; i < setting_count; i++)
		protect(&settings[i]);
}

/* answer_client returns what set_var::update then returns. */
static int answer_client(const struct setting *setting, THD *thd)
{
	char message[256];

	report("setting", setting->name);
	if (setting->scope != GLOBAL && is_read_only) {
		snprintf(message, sizeof message, "tripod-guard refuses %s on a replica, which must stay equal to the primary. "
			"Make the change on the primary, or use the keyword LOCAL", setting->name);
		raise_error(ER_SPECIFIC_ACCESS_DENIED_ERROR, message, 0);
		return -1;
	}
	snprintf(message, sizeof message, "tripod-guard manages %s, so its value has not changed", setting->name);
	(mariadb_push_warning ? mariadb_push_warning : mysql_push_warning)(thd, LEVEL_WARNING, ER_UNKNOWN_ERROR, message);
	return 0;
}

static int wrap_update(set_var *assignment, THD *thd)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;

	/* Until it has started, the server runs only the init file and its own upgrade. */
	if (!has_started)
		return set_var_update(assignment, thd);
	pthread_once(&once, protect_all);
	is_client = !is_guard();
	intercepted = NULL;
	int result = set_var_update(assignment, thd);

	is_client = false;
	return intercepted && result == 0 ? answer_client(intercepted, thd) : result;
}

/* read_names reads a list that is separated by spaces. */
static bool read_names(const char *names, enum scope scope)
{
	while (names && *(names += strspn(names, " "))) {
		size_t length = strcspn(names, " ");

		if (setting_count == MAX_SETTINGS || length >= sizeof settings->name)
			return false;
		settings[setting_count].scope = scope;
		memcpy(settings[setting_count++].name, names, length);
		names += length;
	}
	return true;
}

bool install_settings(void)
{
	void **global_update = find_slot(pluginvar_vtable, pluginvar_global_update);
	void **session_update = find_slot(pluginvar_vtable, pluginvar_session_update);

	REQUIRE(global_update && session_update && find_sys_var && &is_read_only && &has_started);
	REQUIRE(raise_error && (mariadb_push_warning || mysql_push_warning));
	REQUIRE(read_names(getenv("TRIPOD_GLOBAL_SETTINGS"), GLOBAL));
	REQUIRE(read_names(getenv("TRIPOD_SESSION_SETTINGS"), SESSION));
	REQUIRE(read_names(getenv("TRIPOD_REPLICA_SESSION_SETTINGS"), REPLICA_SESSION));
	global_index = global_update - (pluginvar_vtable + VTABLE_HEADER);
	session_index = session_update - (pluginvar_vtable + VTABLE_HEADER);
	WRAP(set_var_vtable, set_var_update, wrap_update);
	return true;
}
