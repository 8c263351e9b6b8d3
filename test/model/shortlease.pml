/*
 * The short lease of the profile Fast (docs/decisions/0077-a-stall-suspends-the-primary.md). One step of the clock is a
 * heartbeat interval of 250 ms. The agent and the guard are one process, because each counts from its own request.
 *
 * Without STALLS, messages may be lost, reordered and delayed without limit, and the hub may revoke the role at any time.
 * With STALLS, the network is down for at most STALL steps at a time, and the hub revokes the role only after a silence.
 */
#define TTL 6
#define MARGIN 1
#define SUSPENSION 13
#define STALL 5 /* one second, and the wait for a retransmission */
#ifdef BUG_SUSPECT_EARLY
#define SILENCE TTL
#else
#define SILENCE 7
#endif
#define SLOTS 2

mtype = { none, heartbeat, grant, revocation, serving, suspended, killed };

/* The messages in flight, and the age of the request that each belongs to. */
mtype kind[SLOTS] = none;
byte age[SLOTS];

/* The guard's proof lasts for this many steps. It is negative after its end. */
short remaining = TTL - MARGIN;
mtype database = serving;
bool knowsNewEpoch;

/* The steps since the hub's last renewal that included the role. */
byte silence;
bool revoked, promoted;

/* The network's remaining outage, and whether a renewal has succeeded since the last one. */
byte outage;
bool recovered = true;

inline enforce() {
	if
	:: database == killed -> skip
	:: else ->
		if
#ifdef BUG_RESUME_FOR_ANY_ANSWER
		:: knowsNewEpoch -> database = serving
#else
		:: knowsNewEpoch -> database = killed
#endif
		:: !knowsNewEpoch && remaining > 0 -> database = serving
#ifdef BUG_KILL_EARLY
		:: else -> database = killed
#else
		:: !knowsNewEpoch && remaining <= -SUSPENSION -> database = killed
		:: else -> database = suspended
#endif
		fi
	fi
}

inline deliver(m) {
	if
	:: kind[m] == heartbeat && revoked -> kind[m] = revocation
	:: kind[m] == heartbeat && !revoked -> silence = 0; kind[m] = grant
	:: kind[m] == revocation -> knowsNewEpoch = true; kind[m] = none; age[m] = 0; enforce()
	:: kind[m] == grant ->
#ifdef BUG_COUNT_FROM_ANSWER
		age[m] = 0;
#endif
		remaining = (TTL - MARGIN - age[m] > remaining -> TTL - MARGIN - age[m] : remaining);
		kind[m] = none; age[m] = 0; enforce()
	fi
}

inline advance() {
	remaining = (remaining > -SUSPENSION -> remaining - 1 : remaining);
	silence = (silence < SILENCE -> silence + 1 : silence);
	age[0] = (kind[0] != none && age[0] < TTL -> age[0] + 1 : age[0]);
	age[1] = (kind[1] != none && age[1] < TTL -> age[1] + 1 : age[1]);
	enforce()
}

#ifdef STALLS
active proctype system() {
	do
	:: atomic { recovered -> outage = STALL; recovered = false }
	:: atomic {
		advance();
		revoked = revoked || silence >= SILENCE;
		assert(!revoked && database != killed);
		if
		:: outage > 0 -> outage--
		:: true -> outage = 0; kind[0] = heartbeat; deliver(0); deliver(0); recovered = true
		fi
	}
	od
}
#else
active proctype system() {
	byte m;
	do
	:: atomic {
		if
		:: advance()
		:: revoked = true
		:: revoked && silence >= TTL -> promoted = true
		:: database == killed && !knowsNewEpoch && remaining > 0 -> database = serving /* a restart */
		:: select(m : 0 .. SLOTS - 1);
			if
			:: kind[m] = none; age[m] = 0
			:: kind[m] == none -> kind[m] = heartbeat
			:: kind[m] != none -> deliver(m)
			fi;
			m = 0
		fi;
		/* I1, for reads too: the old primary answers nothing after the promotion. */
		assert(!(promoted && database == serving))
	}
	od
}
#endif
