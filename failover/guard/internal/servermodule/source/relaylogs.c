/*
 * A client cannot delete a relay log unnoticed. RESET REPLICA does that, and so does MariaDB's START SLAVE,
 * although the standby has acknowledged the transactions in it. The module renames such a file instead,
 * and the guard learns from it which transactions the standby must fetch again.
 */
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "module.h"

extern THD *mariadb_session(void) SERVER("_current_thd");
extern THD *mysql_session(void) SERVER("_Z19thd_get_current_thdv");
extern bool mariadb_is_replication(const THD *) SERVER("thd_is_slave");
extern bool mysql_is_replication(const THD *) SERVER("_Z16thd_slave_threadPK3THD");

/* This is the default channel's relay log, as the guard names it. */
#define RELAY_LOG "relay."
/* This is servermodule.DeletedRelayLogs. */
#define DELETED_RELAY_LOGS "tripod.deleted-relay."

static bool installed;

static bool is_relay_log(const char *path)
{
	const char *name = strrchr(path, '/') ? strrchr(path, '/') + 1 : path;
	const char *number = name + strlen(RELAY_LOG);

	return strncmp(name, RELAY_LOG, strlen(RELAY_LOG)) == 0 && *number && !number[strspn(number, "0123456789")];
}

/* The SQL thread and the guard delete only what has been applied. */
static bool is_client(void)
{
	THD *thd = (mariadb_session ? mariadb_session : mysql_session)();

	return thd && !(mariadb_is_replication ? mariadb_is_replication : mysql_is_replication)(thd) && !is_guard();
}

/* This replaces the C library's function. */
__attribute__((visibility("default"))) int unlink(const char *path)
{
	if (!installed || !is_relay_log(path) || !is_client())
		return unlinkat(AT_FDCWD, path, 0);
	char kept[NAME_MAX];
	struct timespec now;

	/* The working directory is the data directory. The server reuses its own numbers, so the time orders the files. */
	clock_gettime(CLOCK_REALTIME, &now);
	snprintf(kept, sizeof kept, DELETED_RELAY_LOGS "%lld%09ld", (long long)now.tv_sec, now.tv_nsec);
	return rename(path, kept);
}

bool install_relay_logs(void)
{
	REQUIRE(mariadb_session || mysql_session);
	REQUIRE(mariadb_is_replication || mysql_is_replication);
	return installed = true;
}
