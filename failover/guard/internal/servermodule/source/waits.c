/*
 * KILL does not end a commit's wait for the standby. MySQL behaves like that without help.
 *
 * MariaDB leaves the wait in Repl_semi_sync_master::commit_trx, and then commits the whole group. Its
 * last call there is THD::exit_cond, where the module waits until every logged transaction has been
 * acknowledged. The session still holds LOCK_after_binlog_sync, so at most one more group is logged.
 */
#include "module.h"

extern void *thd_vtable[] SERVER("_ZTV3THD");
extern void enter_cond(THD *, void *cond, void *mutex, const void *stage, void *old_stage, const char *function, const char *file, int line)
	SERVER("_ZN3THD10enter_condEP13st_mysql_condP14st_mysql_mutexPK17PSI_stage_info_v1PS4_PKcS9_i");
extern void exit_cond(THD *, const void *stage, const char *function, const char *file, int line)
	SERVER("_ZN3THD9exit_condEPK17PSI_stage_info_v1PKcS4_i");
extern int kill_level(const THD *) SERVER("thd_kill_level");
extern char semisync_stage[] SERVER("stage_waiting_for_semi_sync_ack_from_slave");
extern volatile bool shutting_down SERVER("abort_loop");

extern char semisync_source[] SERVER("repl_semisync_master");
extern void semisync_lock(void *) SERVER("_ZN21Repl_semi_sync_master4lockEv");
extern void semisync_unlock(void *) SERVER("_ZN21Repl_semi_sync_master6unlockEv");
extern void await_all_replies(void *, const char *log_message) SERVER("_ZN21Repl_semi_sync_master23await_all_slave_repliesEPKc");

/* semisync_lock protects these status variables. */
extern unsigned long acknowledged SERVER("rpl_semi_sync_master_yes_transactions");
extern unsigned long unacknowledged SERVER("rpl_semi_sync_master_no_transactions");
extern unsigned long waiting_sessions SERVER("rpl_semi_sync_master_wait_sessions");

#define THD_ABORT_ASAP 100

static THREAD_LOCAL bool in_wait;
static THREAD_LOCAL unsigned long unacknowledged_before;

static void wrap_enter_cond(THD *thd, void *cond, void *mutex, const void *stage, void *old_stage, const char *function, const char *file, int line)
{
	if ((in_wait = stage == semisync_stage))
		unacknowledged_before = unacknowledged;
	enter_cond(thd, cond, mutex, stage, old_stage, function, file, line);
}

/* finish_wait is called with the lock held. The guard reads the counters, so they must describe the whole wait. */
static void finish_wait(THD *thd)
{
	bool skipped = unacknowledged != unacknowledged_before && unacknowledged > 0;

	/* FLUSH STATUS can hide a change of the counter. */
	if (!skipped && kill_level(thd) != THD_ABORT_ASAP)
		return;
	unacknowledged -= skipped;
	waiting_sessions++;
	semisync_unlock(semisync_source);
	await_all_replies(semisync_source, NULL);
	semisync_lock(semisync_source);
	waiting_sessions -= waiting_sessions > 0; /* FLUSH STATUS resets this one, too. */
	acknowledged += skipped;
}

static void wrap_exit_cond(THD *thd, const void *stage, const char *function, const char *file, int line)
{
	/* A shutdown stops reading acknowledgements. The guard has disconnected the clients before it. */
	if (in_wait && !shutting_down)
		finish_wait(thd);
	in_wait = false;
	exit_cond(thd, stage, function, file, line);
}

bool install_waits(void)
{
	REQUIRE(kill_level && semisync_stage && &shutting_down);
	REQUIRE(semisync_source && semisync_lock && semisync_unlock && await_all_replies);
	REQUIRE(&acknowledged && &unacknowledged && &waiting_sessions);
	WRAP(thd_vtable, enter_cond, wrap_enter_cond);
	WRAP(thd_vtable, exit_cond, wrap_exit_cond);
	return true;
}
