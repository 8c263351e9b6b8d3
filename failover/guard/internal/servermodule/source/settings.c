/*
 * Only the guard changes the global settings on which durability depends. For any other session,
 * SET GLOBAL leaves them unchanged and raises a warning. An error would end the scripts that tune a
 * server before a bulk load.
 */
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "module.h"

typedef struct set_var set_var;
/* sys_var is a system variable. Only its vtable pointer is known. */
typedef struct {
	void **vtable;
} sys_var;
typedef bool global_update_method(sys_var *, THD *, set_var *);

extern void *set_var_vtable[] SERVER("_ZTV7set_var");
extern int set_var_update(set_var *, THD *) SERVER("_ZN7set_var6updateEP3THD");
extern void *pluginvar_vtable[] SERVER("_ZTV17sys_var_pluginvar");
extern global_update_method pluginvar_global_update SERVER("_ZN17sys_var_pluginvar13global_updateEP3THDP7set_var");
extern sys_var *find_sys_var(const char *name, size_t length) SERVER("_Z19intern_find_sys_varPKcm");
extern void mariadb_push_warning(THD *, int level, unsigned code, const char *)
	SERVER("_Z12push_warningP3THDN21Sql_state_errno_level18enum_warning_levelEjPKc");
extern void mysql_push_warning(THD *, int level, unsigned code, const char *)
	SERVER("_Z12push_warningP3THDN13Sql_condition19enum_severity_levelEjPKc");

#define LEVEL_WARNING 1
#define ER_UNKNOWN_ERROR 1105
/* A vtable's symbol begins with the offset to the top and the type information. */
#define VTABLE_HEADER 2
#define MAX_SETTINGS 32

static struct setting {
	char name[80];
	/* These are set once the variable has been found. Other variables of its class share the vtable. */
	sys_var *variable;
	void **vtable;
	global_update_method *original;
} settings[MAX_SETTINGS];
static int setting_count;

/* The position of global_update, which is the same in all subclasses of sys_var. */
static ptrdiff_t global_update_index;

/* These pass through the server's code between wrap_update and wrap_global_update. */
static THREAD_LOCAL bool is_client;
static THREAD_LOCAL const char *ignored;

static global_update_method *original_of(void **vtable)
{
	for (int i = 0; i < setting_count; i++)
		if (__atomic_load_n(&settings[i].vtable, __ATOMIC_ACQUIRE) == vtable)
			return settings[i].original;
	return NULL;
}

/* The server holds LOCK_global_system_variables here, so this must neither block nor call is_guard. */
static bool wrap_global_update(sys_var *variable, THD *thd, set_var *assignment)
{
	for (int i = 0; is_client && i < setting_count; i++)
		if (settings[i].variable == variable) {
			ignored = settings[i].name;
			return false;
		}
	return original_of(variable->vtable)(variable, thd, assignment);
}

static void protect(struct setting *setting)
{
	sys_var *variable = setting->variable ? NULL : find_sys_var(setting->name, strlen(setting->name));

	if (!variable)
		return;
	void **slot = variable->vtable + global_update_index;
	global_update_method *original = original_of(variable->vtable);

	setting->variable = variable;
	setting->original = original ? original : (global_update_method *)*slot;
	__atomic_store_n(&setting->vtable, variable->vtable, __ATOMIC_RELEASE);
	if (!original && !replace_slot(slot, wrap_global_update))
		report("unsupported", setting->name);
}

/* The variables do not exist yet when the module is loaded. All of them do when the guard has a session. */
static void protect_all(bool is_final)
{
	static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
	static bool done;

	if (__atomic_load_n(&done, __ATOMIC_ACQUIRE))
		return;
	pthread_mutex_lock(&lock);
	for (int i = 0; !done && i < setting_count; i++)
		protect(&settings[i]);
	__atomic_store_n(&done, done || is_final, __ATOMIC_RELEASE);
	pthread_mutex_unlock(&lock);
}

static int wrap_update(set_var *assignment, THD *thd)
{
	is_client = !is_guard();
	protect_all(!is_client);
	ignored = NULL;
	int result = set_var_update(assignment, thd);

	if (ignored) {
		char warning[256];

		snprintf(warning, sizeof warning, "tripod-guard manages %s, so its value has not changed", ignored);
		(mariadb_push_warning ? mariadb_push_warning : mysql_push_warning)(thd, LEVEL_WARNING, ER_UNKNOWN_ERROR, warning);
		report("setting", ignored);
	}
	is_client = false;
	return result;
}

/* read_names reads a list that is separated by spaces. */
static bool read_names(const char *names)
{
	while (names && *(names += strspn(names, " "))) {
		size_t length = strcspn(names, " ");

		if (setting_count == MAX_SETTINGS || length >= sizeof settings->name)
			return false;
		memcpy(settings[setting_count++].name, names, length);
		names += length;
	}
	return true;
}

bool install_settings(void)
{
	void **global_update = find_slot(pluginvar_vtable, pluginvar_global_update);

	REQUIRE(global_update && find_sys_var && get_user_var_int);
	REQUIRE(mariadb_push_warning || mysql_push_warning);
	REQUIRE(read_names(getenv("TRIPOD_MANAGED_SETTINGS")));
	global_update_index = global_update - (pluginvar_vtable + VTABLE_HEADER);
	WRAP(set_var_vtable, set_var_update, wrap_update);
	return true;
}
