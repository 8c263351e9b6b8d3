/*
 * tripod_commits: a commit is answered, and shown to others, only when the standbys
 * of synchronous_standby_names have it.
 *
 * PostgreSQL lets everybody have less. A client's cancel request, a time-out or an
 * administrator ends the wait, and the commit counts as done. A session or a role
 * chooses with synchronous_commit not to wait at all. Preloaded, this module leaves
 * neither to them. What waits goes on waiting, unseen by others, until the standbys
 * have it or the server stops.
 *
 * One file for PostgreSQL 15 to 18. It calls the C library only for what both glibc
 * and musl have, and is linked against neither (see build.sh).
 */
#include "postgres.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "access/xact.h"
#include "catalog/pg_shseclabel_d.h"
#include "fmgr.h"
#include "libpq/pqsignal.h"
#include "miscadmin.h"
#include "nodes/parsenodes.h"
#include "replication/syncrep.h"
#include "replication/walsender.h"
#include "replication/walsender_private.h"
#include "storage/latch.h"
#include "storage/lmgr.h"
#include "storage/pmsignal.h"
#include "storage/proc.h"
#include "storage/procarray.h"
#include "tcop/utility.h"
#include "utils/elog.h"
#include "utils/guc.h"
#if PG_VERSION_NUM >= 160000
#include "utils/guc_hooks.h"		/* declares what utils/guc.h did before */
#endif
#include "utils/pidfile.h"
#include "utils/wait_event.h"

PG_MODULE_MAGIC;

void		_PG_init(void);
void		tripod_reserve_connections(void);	/* reserved.c */
void		tripod_define_owned(void);	/* owned.c */
void		tripod_refuse_owned(Node *statement);
void		tripod_delay_decoding(void);	/* decoding.c */
bool		tripod_server_stops(void);

static emit_log_hook_type next_emit_log = NULL;
static ProcessUtility_hook_type next_utility = NULL;

/*
 * tripod.least_synchronous_commit: what no session goes below while the server waits for
 * no standby. While it waits for one, that is "on", whatever stands here.
 */
static int	least_alone = SYNCHRONOUS_COMMIT_ON;

/*
 * tripod.exempt_role: who may, because it writes nothing that anybody is told of. The
 * first write of a new primary proves the promotion when no standby is there yet.
 */
static char *exempt_role = NULL;

static const struct config_enum_entry levels[] = {
	{"on", SYNCHRONOUS_COMMIT_ON, false},
	{"remote_write", SYNCHRONOUS_COMMIT_REMOTE_WRITE, false},
	{"local", SYNCHRONOUS_COMMIT_LOCAL_FLUSH, false},
	{"off", SYNCHRONOUS_COMMIT_OFF, false},
	{NULL, 0, false}
};

/* What the session has set, while a transaction of it ends. */
static struct
{
	bool		raised;
	int			synchronous_commit;
	int			log_min_messages;
	int			lock_timeout;
}			own;

/*
 * Whether the postmaster has begun to stop the server. It says so in its file only,
 * below the data folder, which is every process's working folder.
 */
bool
tripod_server_stops(void)
{
	char		text[1024];
	char	   *line = text;
	ssize_t		length;
	int			file = open("postmaster.pid", O_RDONLY);

	if (file < 0)
		return true;
	length = read(file, text, sizeof(text) - 1);
	close(file);
	text[Max(length, 0)] = '\0';
	for (int i = 1; i < LOCK_FILE_LINE_PM_STATUS && line != NULL; i++)
	{
		line = strchr(line, '\n');
		if (line != NULL)
			line++;
	}
	return line != NULL && strncmp(line, PM_STATUS_STOPPING, strlen(PM_STATUS_STOPPING)) == 0;
}

static bool
is_walsender(int pid)
{
	for (int i = 0; i < max_wal_senders; i++)
		if (WalSndCtl->walsnds[i].pid == pid)
			return true;
	return false;
}

/*
 * Whether another session is left that could read what this one has written. Those
 * that wait for standbys themselves end like this one. Senders of the log end last.
 */
static bool
somebody_reads(void)
{
	for (uint32 i = 0; i < ProcGlobal->allProcCount; i++)
	{
		PGPROC	   *other = &ProcGlobal->allProcs[i];

		/* An entry keeps the pid of a session that has ended. */
		if (other != MyProc && other->databaseId != InvalidOid && BackendPidGetProc(other->pid) == other &&
			other->syncRepState != SYNC_REP_WAITING && !is_walsender(other->pid))
			return true;
	}
	return false;
}

/*
 * Waits like SyncRepWaitForLSN, which has been told to end, until the standbys have
 * the commit: true. It is false when the server stops and nobody is left who could
 * read the commit; the session then ends without an answer.
 */
static bool
wait_on(void)
{
	for (;;)
	{
		int			events = WL_LATCH_SET | WL_POSTMASTER_DEATH;

		ResetLatch(MyLatch);
		if (MyProc->syncRepState == SYNC_REP_WAIT_COMPLETE)
			return true;
		/* One that came later would end the next statement in place of this one. */
		QueryCancelPending = false;
		if (ProcDiePending)
		{
			if (tripod_server_stops() && !somebody_reads())
				return false;
			events |= WL_TIMEOUT;
		}
		/* Without a postmaster nobody sends the log. An exit would show the commit. */
		if (WaitLatch(MyLatch, events, 50, WAIT_EVENT_SYNC_REP) & WL_POSTMASTER_DEATH)
			_exit(2);
	}
}

/*
 * SyncRepWaitForLSN warns before it gives up, while it still stands in the queue. No
 * other warning is raised in that state but our own, and that of a SIGQUIT, which has
 * blocked itself. The state is looked at, not the words, which may be translated.
 */
static void
emit_log(ErrorData *edata)
{
	static bool telling = false;

	if (edata->elevel == WARNING && MyProc != NULL && MyProc->syncRepState == SYNC_REP_WAITING &&
		!telling && !sigismember(&BlockSig, SIGQUIT))
	{
		telling = true;
		ereport(WARNING,
				(errmsg("the commit still waits for its standbys: cancelling or ending the session does not end that"),
				 errdetail("It is answered, and others see it, when the standbys have it.")));
		telling = false;
		if (wait_on())
			edata->output_to_client = false;
		/* Nothing was given up. */
		edata->output_to_server = false;
	}
	if (next_emit_log != NULL)
		next_emit_log(edata);
}

/* What every process has heard of the standbys, not what this session last read. */
static int
least_level(void)
{
	return WalSndCtl->sync_standbys_status == SYNC_STANDBY_INIT ? least_alone : SYNCHRONOUS_COMMIT_ON;
}

static bool
is_exempt(void)
{
	char	   *user;

	if (MyBackendType == B_AUTOVAC_WORKER)
		return true;
	if (exempt_role == NULL || exempt_role[0] == '\0')
		return false;
	/* The agent has taken that role when clients hold every connection of its own. */
	user = GetUserNameFromId(GetUserId(), true);
	if (user == NULL)
		return false;

	/*
	 * The apply worker of a slot move commits one transaction at a time, and would fall
	 * behind if each waited. Its slots open only after every replica has their rows.
	 */
	if (MyBackendType == B_BG_WORKER && strcmp(user, "tripod_cell") == 0)
		return true;
	return strcmp(user, exempt_role) == 0;
}

/*
 * Raises what the session has set to what the server promises. log_min_messages too,
 * because emit_log is called only for what would be logged.
 */
static void
raise_level(void)
{
	int			least = least_level();

	if (own.raised)
		return;
	own.raised = true;
	own.synchronous_commit = synchronous_commit;
	own.log_min_messages = log_min_messages;
	own.lock_timeout = LockTimeout;
	if (synchronous_commit < least && !is_exempt())
	{
		synchronous_commit = least;
		assign_synchronous_commit(least, NULL);
	}
	if (log_min_messages == LOG || log_min_messages > WARNING)
		log_min_messages = WARNING;
}

static void
restore_level(void)
{
	if (!own.raised)
		return;
	own.raised = false;
	synchronous_commit = own.synchronous_commit;
	assign_synchronous_commit(synchronous_commit, NULL);
	log_min_messages = own.log_min_messages;
	LockTimeout = own.lock_timeout;
}

/*
 * A restore point of several cells needs a moment at which none of them commits. So every
 * commit holds a weak lock on a shared catalog until it is visible, and the guard pauses
 * the commits of all databases with LOCK TABLE pg_shseclabel IN EXCLUSIVE MODE. That does
 * not wait for open transactions, and unlike an advisory lock it requires a superuser.
 *
 * A session's lock_timeout must not fail its commit. If the wait is cancelled,
 * restore_level resets it.
 */
static void
wait_while_paused(void)
{
	LockTimeout = 0;
	LockRelationOid(SharedSecLabelRelationId, RowShareLock);
	LockTimeout = own.lock_timeout;
}

/*
 * When the postmaster is killed, what waits ends its wait, and sessions that are busy
 * live on and read it. The kernel kills them all with the postmaster instead. Every
 * session ends a transaction before it takes its first statement.
 */
static void
die_with_postmaster(void)
{
	static bool done = false;

	if (done || !IsUnderPostmaster)
		return;
	done = true;
	if (prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && !PostmasterIsAlive())
		_exit(2);
}

static void
on_transaction(XactEvent event, void *arg)
{
	switch (event)
	{
		case XACT_EVENT_PRE_COMMIT:
		case XACT_EVENT_PRE_PREPARE:
			die_with_postmaster();
			raise_level();
			/* A prepared transaction would keep the lock. It waits in COMMIT PREPARED. */
			if (event == XACT_EVENT_PRE_COMMIT && TransactionIdIsValid(GetTopTransactionIdIfAny()))
				wait_while_paused();
			break;
		case XACT_EVENT_COMMIT:
		case XACT_EVENT_PREPARE:
		case XACT_EVENT_ABORT:
			restore_level();
			break;
		default:
			break;
	}
}

/*
 * COMMIT PREPARED waits in the statement, before the transaction around it commits.
 * The end of that transaction restores the level.
 */
static void
utility(PlannedStmt *statement, const char *query, bool read_only, ProcessUtilityContext context,
		ParamListInfo params, QueryEnvironment *environment, DestReceiver *dest, QueryCompletion *completion)
{
	Node	   *node = statement->utilityStmt;

	tripod_refuse_owned(node);
	if (IsA(node, TransactionStmt) &&
		(((TransactionStmt *) node)->kind == TRANS_STMT_COMMIT_PREPARED ||
		 ((TransactionStmt *) node)->kind == TRANS_STMT_ROLLBACK_PREPARED))
	{
		die_with_postmaster();
		raise_level();
		wait_while_paused();
	}
	(next_utility != NULL ? next_utility : standard_ProcessUtility)
		(statement, query, read_only, context, params, environment, dest, completion);
}

void
_PG_init(void)
{
	if (!process_shared_preload_libraries_in_progress)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("tripod_commits must be in shared_preload_libraries")));
	DefineCustomEnumVariable("tripod.least_synchronous_commit",
							 "The least that a commit waits for while no standby is waited for, whatever its session has set.",
							 NULL, &least_alone, SYNCHRONOUS_COMMIT_ON, levels, PGC_SIGHUP, GUC_DISALLOW_IN_AUTO_FILE,
							 NULL, NULL, NULL);
	DefineCustomStringVariable("tripod.exempt_role",
							   "The role whose commits wait for what its session has set.",
							   NULL, &exempt_role, "", PGC_POSTMASTER, GUC_DISALLOW_IN_AUTO_FILE,
							   NULL, NULL, NULL);
	tripod_define_owned();
	MarkGUCPrefixReserved("tripod");
	next_emit_log = emit_log_hook;
	emit_log_hook = emit_log;
	next_utility = ProcessUtility_hook;
	ProcessUtility_hook = utility;
	RegisterXactCallback(on_transaction, NULL);
	tripod_reserve_connections();
	tripod_delay_decoding();
}
