/*
 * Logical decoding reads a commit as soon as the primary has flushed it, even while that commit
 * waits for a synchronous standby. A consumer could then act on a transaction that a failover
 * discards. PostgreSQL has no hook in the decoder, so this file delays the messages that carry
 * decoded data to the client.
 */
#include "postgres.h"

/* This file uses no field that needs these libraries' headers. */
#undef USE_OPENSSL
#undef ENABLE_GSS

#include "access/xact.h"
#include "access/xlog.h"
#include "libpq/libpq.h"
#include "miscadmin.h"
#include "replication/slot.h"
#include "replication/walsender_private.h"
#include "storage/latch.h"
#include "storage/lwlock.h"
#include "utils/wait_event.h"

#define MAX_POLL_MS 128

/* Types of protocol messages. XLOG_DATA is the first byte of a CopyData message. */
#define DATA_ROW 'D'
#define COPY_DATA 'd'
#define XLOG_DATA 'w'

void		tripod_delay_decoding(void);
bool		tripod_server_stops(void);	/* tripod_commits.c */

static const PQcommMethods *next_methods;
static PQcommMethods methods;

/* This session has decoded a transaction through a SQL function, and has not waited since. */
static bool decoded_in_sql = false;

static bool
holds_logical_slot(void)
{
	return MyReplicationSlot != NULL && SlotIsLogical(MyReplicationSlot);
}

/*
 * Returns whether the standbys have the WAL up to "flushed", or at least the whole record that
 * begins at "record". A flush position is the end of a record unless it is a page boundary.
 */
static bool
is_replicated(XLogRecPtr record, XLogRecPtr flushed)
{
	XLogRecPtr	confirmed;

	if (WalSndCtl->sync_standbys_status == SYNC_STANDBY_INIT)
		return true;			/* commits wait for no standby */
	LWLockAcquire(SyncRepLock, LW_SHARED);
	confirmed = WalSndCtl->lsn[SYNC_REP_WAIT_FLUSH];
	LWLockRelease(SyncRepLock);
	return confirmed >= flushed || (confirmed > record && confirmed % XLOG_BLCKSZ != 0);
}

/* It polls, because only a committing session can join the queue of SyncRepWaitForLSN. */
static void
await_standbys(XLogRecPtr record)
{
	XLogRecPtr	flushed;

	if (RecoveryInProgress())
		return;
	flushed = GetFlushRecPtr(NULL);
	for (long delay = 1; !is_replicated(record, flushed); delay = Min(2 * delay, MAX_POLL_MS))
	{
		CHECK_FOR_INTERRUPTS();
		/* A shutdown waits for every logical walsender. */
		if (delay == MAX_POLL_MS && tripod_server_stops())
			ereport(FATAL,
					(errcode(ERRCODE_ADMIN_SHUTDOWN),
					 errmsg("terminating logical decoding, because the server is shutting down before a synchronous standby has the changes")));
		(void) WaitLatch(MyLatch, WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, delay, PG_WAIT_EXTENSION);
	}
}

/*
 * pq_putmessage_noblock also calls this method. While a walsender sends a transaction, its
 * sentPtr is the start of the commit record. A row that is sent with a slot held is the result
 * of CREATE_REPLICATION_SLOT, whose snapshot can include commits that are still waiting.
 */
static int
put_message(char type, const char *body, size_t length)
{
	if (type == COPY_DATA && MyWalSnd != NULL && holds_logical_slot() && length > 0 && body[0] == XLOG_DATA)
		await_standbys(MyWalSnd->sentPtr);
	else if ((type == DATA_ROW && holds_logical_slot()) || ((type == DATA_ROW || type == COPY_DATA) && decoded_in_sql))
	{
		await_standbys(PG_UINT64_MAX);
		decoded_in_sql = false;
	}
	return next_methods->putmessage(type, body, length);
}

/* The SQL functions replay each transaction in a subtransaction, and release the slot before they return rows. */
static void
on_subtransaction(SubXactEvent event, SubTransactionId id, SubTransactionId parent, void *arg)
{
	if (event == SUBXACT_EVENT_START_SUB && holds_logical_slot())
		decoded_in_sql = true;
}

void
tripod_delay_decoding(void)
{
	next_methods = PqCommMethods;
	methods = *next_methods;
	methods.putmessage = put_message;
	PqCommMethods = &methods;
	RegisterSubXactCallback(on_subtransaction, NULL);
}
