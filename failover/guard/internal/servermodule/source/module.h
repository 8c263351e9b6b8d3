/*
 * The module that tripod-guard preloads into MariaDB and MySQL. It closes the ways in which SQL can get
 * a commit acknowledged without the standby. docs/decisions/0084 explains why it is not a plugin.
 *
 * It wraps unlink and a few virtual methods of the server. It finds those by their exported names, and depends on
 * the layout of no class. Every reference to the server is weak, so a missing name is a null pointer.
 */
#ifndef TRIPOD_MODULE_H
#define TRIPOD_MODULE_H

#include <stdbool.h>
#include <stddef.h>
#include <string.h>

#define SERVER(symbol) __asm__(symbol) __attribute__((weak))

/* The module is loaded at startup, so this model needs no call into the dynamic loader. */
#define THREAD_LOCAL __thread __attribute__((tls_model("initial-exec")))

/* REQUIRE and WRAP make an install function fail. */
#define REQUIRE(condition) \
	do { \
		if (!(condition)) { \
			report("unsupported", #condition); \
			return false; \
		} \
	} while (0)
#define WRAP(vtable, method, wrapper) REQUIRE(replace_slot(find_slot(vtable, method), wrapper))

#define HAS_PREFIX(text, prefix) (strncmp(text, prefix, strlen(prefix)) == 0)

/* THD is the server's session. */
typedef struct THD THD;

/* It returns 0 if the current session has the user variable. */
extern int get_user_var_int(const char *name, long long *value, int *is_null) SERVER("get_user_var_int");

/* raise_error makes the current statement fail. */
extern void raise_error(unsigned code, const char *message, unsigned long flags) SERVER("my_message_sql");
#define ER_SPECIFIC_ACCESS_DENIED_ERROR 1227

/* find_slot returns the entry of a vtable that points to the method, or NULL. */
void **find_slot(void **vtable, void *method);

/* replace_slot fails if the slot is NULL, or is not among the server's relocated constants. */
bool replace_slot(void **slot, void *wrapper);

/* report sends one line to the guard. module.go lists the events. */
void report(const char *event, const char *detail);

/* is_guard is true if the current session is the guard's. It takes a lock of that session. */
bool is_guard(void);

/* account_of returns the user name of a session's account, or "". */
struct account {
	char name[400];
} account_of(THD *);

bool install_accounts(void);
bool install_settings(void);
bool install_replicas(void);
bool install_relay_logs(void);
bool install_waits(void);

#endif
