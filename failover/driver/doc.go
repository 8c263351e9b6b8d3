// Package driver is the contract between Tripod's agent and the code that controls one kind of replicated data, such as
// a database or a storage array. The gRPC service in proto/driver/v1 is the same contract for a separate process.
//
// # Terms
//
// A Dataset has one replica in each of several clusters, and a driver controls only the replica in its own cluster. One
// replica is the primary, which accepts writes. The others are standbys. The hub decides which replica is the primary,
// and the agent passes each decision to the driver as a [Call]. A driver never changes a role on its own.
//
// The epoch increases with every change of primary, and the incarnation with every recovery of the hub. The sync set
// lists the primary and the standbys that must have a write before a client gets its acknowledgement.
//
// # When each method is called
//
//	Continuously     Observe, on every replica.
//	First start      Promote on the first primary, and Resync on each other replica.
//	Switchover       Demote on the primary. When the target's position has reached the final one, Promote and Probe
//	                 on the target. Then Resync on every other replica.
//	Failover         Fence on the old primary, if its cluster is reachable. After the proof that it has stopped,
//	                 Promote and Probe on the target. Then Resync on every other replica, as each returns.
//	Standby changes  SetSyncSet on the primary, if the driver reports Identity.ZeroLoss.
//
// # Rules
//
//  1. Reject a stale call before it has any effect. Compare (Incarnation, Epoch, Revision) with the highest values that
//     this replica has seen, and return [ErrOlder] if they are lower. Store those values durably beside the data, before
//     you act on the call. The package order implements the comparison.
//  2. Make every call idempotent. The process may be killed at any line, and the hub then repeats the call.
//  3. Copy data only from Call.Primary to this replica. If you cannot tell that an action is safe, return [ErrRefused].
//  4. Never discard a write that a client may have seen acknowledged, unless Resync has the argument discard.
//  5. Return from Fence and Demote only when nothing can write, including sessions and mounts that are already open.
//     Nothing except a later Promote may make the replica writable again, not even a restart.
//  6. Report what you observe, not what you have requested. An unreachable replica is a State, not an error.
//
// The hub retries a call after any other error. Its text appears in the status of the run, so it should name the
// object and the next step. Honor the context's deadline.
//
// # How a stop is proven
//
// Tripod promotes a standby only after a proof that the old primary has stopped. A database under tripod-guard stops when
// its lease expires. Every other driver sets Identity.Unfenced, and the agent confirms Fence and Demote independently:
//
//   - By default, it connects to Dataset.Address, which must refuse the connection. That must be the address of the
//     process itself, not of a Service or a load balancer, and firewalls must drop packets instead of rejecting them.
//   - An [Onlooker] shows through the Kubernetes API that nothing uses the replica.
//   - A [WriteFencer] shows that the replica denies writes, although it still serves reads.
//
// If the old primary's cluster is unreachable, a [StorageFencer] blocks it from the other side. Without one, the failover
// waits until two operators attest that the cluster has no power.
//
// # Running a driver as a separate process
//
// Implement [Driver], pass it to socket.Register, and serve gRPC on a Unix socket in an emptyDir that the agent's pods
// share with your container. Start the agents with --drivers NAME=PATH, and list NAME under drivers in each hub.yaml.
// Such a driver is always treated as Unfenced, and its Datasets cannot have the protection ZeroLoss. Of the optional
// interfaces, only [ManyObserver] and [StorageFencer] cross the socket.
//
// # Testing
//
// drivertest.Run checks the rules above against your real storage, in process or through the socket.
// `tripodctl driver test` does the same for a driver in any language. test/toydrivers has complete small drivers. Storage
// that can be controlled by commands or HTTP requests needs no Go code: see the driver hook in docs/volumes.md.
package driver
