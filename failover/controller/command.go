package controller

import (
	"context"
	"fmt"
	"log/slog"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/hub/api/v1alpha1"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// command sends the commands of one turn.
func (c *Controller) command(ctx context.Context, datasets []*v1alpha1.Dataset, commands []failover.Command) {
	if len(commands) == 0 {
		return
	}
	named := make(map[types.NamespacedName]*v1alpha1.Dataset, len(datasets))
	for _, d := range datasets {
		named[client.ObjectKeyFromObject(d)] = d
	}
	for _, cmd := range commands {
		if d := named[cmd.Dataset]; d != nil {
			c.direct(ctx, cmd, directive(cmd, d))
		}
	}
}

// direct sends one command in its wire form, unless it is in flight.
func (c *Controller) direct(ctx context.Context, cmd failover.Command, d *agentv1.Directive) {
	d.Incarnation, d.Term = c.cfg.Incarnation(), c.cfg.Term()
	if !c.sender.send(ctx, cmd, d) {
		return
	}
	level := slog.LevelInfo
	if cmd.Verb == failover.VerbCell {
		level = slog.LevelDebug // these commands poll
	}
	c.log.Log(ctx, level, "sent a database command to a cluster's agent", "cluster", cmd.Cluster, "dataset", cmd.Dataset.String(), "verb", string(cmd.Verb),
		"epoch", cmd.Epoch, "run", cmd.Run, "step", cmd.Step)
	if cmd.Every == 0 {
		c.recorder.note(failover.Note{Run: cmd.Run, Kind: failover.NoteCommand, Subject: cmd.Cluster,
			Text: fmt.Sprintf("the hub sent the command %q for dataset %s to the cluster's agent. Audit identifiers: command %s, failover epoch %d, "+
				"hub generation %d, Raft term %d, revision %d",
				cmd.Verb, cmd.Dataset, d.Id, cmd.Epoch, d.Incarnation, d.Term, cmd.Revision)})
	}
}

func directive(cmd failover.Command, d *v1alpha1.Dataset) *agentv1.Directive {
	key := &agentv1.DatasetKey{Namespace: d.Namespace, Name: d.Name}
	role := &agentv1.RoleGrant{Dataset: key, Uid: string(d.UID), Epoch: cmd.Epoch, Role: verbRoles[cmd.Verb], Driver: d.Spec.Driver,
		Primary: cmd.Primary, SyncSet: cmd.SyncSet, Alternates: cmd.Alternates, Protection: protections[d.Spec.Protection], LosslessEpochs: d.Status.LosslessEpochs}
	for _, m := range d.Spec.Members {
		if m.Cluster == cmd.Cluster {
			role.Parameters, role.Address = m.Parameters, m.Address
		}
		if m.Cluster == cmd.Primary {
			role.PrimaryAddress = m.Address
		}
		role.Peers = append(role.Peers, &agentv1.DatasetPeer{Cluster: m.Cluster, Address: m.Address, Asynchronous: m.Link == v1alpha1.LinkAsynchronous})
	}
	if cmd.Parameters != nil {
		role.Parameters = cmd.Parameters
	}
	return &agentv1.Directive{Id: cmd.ID, Run: cmd.Run, Step: cmd.Step, Attempt: cmd.Attempt, Epoch: cmd.Epoch, Dataset: key,
		Verb: verbs[cmd.Verb], Role: role, DeadlineMillis: cmd.Bound.Milliseconds(), Revision: cmd.Revision, PositionBytes: cmd.PositionBytes, CopyId: cmd.CopyID,
		Peer: cmd.Peer, StageRestore: stageRestore(cmd), StagedRestoreId: string(cmd.StagedRestore)}
}

func stageRestore(cmd failover.Command) *agentv1.StageRestore {
	if cmd.Staging == nil {
		return nil
	}
	source := cmd.Staging.Source
	if source == nil {
		return &agentv1.StageRestore{Id: string(cmd.Staging.Run), Discard: true}
	}
	return &agentv1.StageRestore{Id: string(cmd.Staging.Run), RestoreUid: string(source.UID),
		Address: fmt.Sprintf("%s.%s.svc:%d", source.Name, cmd.Dataset.Namespace, v1alpha1.RestoreTransferPort)}
}

var verbs = map[failover.Verb]agentv1.Verb{
	failover.VerbFence:      agentv1.Verb_VERB_FENCE,
	failover.VerbPromote:    agentv1.Verb_VERB_PROMOTE,
	failover.VerbFollow:     agentv1.Verb_VERB_FOLLOW,
	failover.VerbSetSyncSet: agentv1.Verb_VERB_SET_SYNC_SET,
	failover.VerbProbe:      agentv1.Verb_VERB_PROBE,
	failover.VerbDiscard:    agentv1.Verb_VERB_DISCARD,
	failover.VerbClose:      agentv1.Verb_VERB_CLOSE,
	failover.VerbCatchUp:    agentv1.Verb_VERB_CATCH_UP,
	failover.VerbDrillStart: agentv1.Verb_VERB_DRILL_START,
	failover.VerbDrillStop:  agentv1.Verb_VERB_DRILL_STOP,
	failover.VerbWithhold:   agentv1.Verb_VERB_WITHHOLD,
	failover.VerbRestart:    agentv1.Verb_VERB_RESTART,
	failover.VerbReclone:    agentv1.Verb_VERB_RECLONE,
	failover.VerbDetach:     agentv1.Verb_VERB_DETACH,
	failover.VerbFetch:      agentv1.Verb_VERB_FETCH,
	failover.VerbCell:       agentv1.Verb_VERB_CELL,

	failover.VerbFencePeer:   agentv1.Verb_VERB_FENCE_PEER,
	failover.VerbUnfencePeer: agentv1.Verb_VERB_UNFENCE_PEER,
	failover.VerbCheckSync:   agentv1.Verb_VERB_CHECK_SYNC,

	failover.VerbStageRestore: agentv1.Verb_VERB_STAGE_RESTORE,
}

var verbRoles = map[failover.Verb]agentv1.Role{
	failover.VerbFence:      agentv1.Role_ROLE_NONE,
	failover.VerbPromote:    agentv1.Role_ROLE_PRIMARY,
	failover.VerbFollow:     agentv1.Role_ROLE_REPLICA,
	failover.VerbSetSyncSet: agentv1.Role_ROLE_PRIMARY,
	failover.VerbProbe:      agentv1.Role_ROLE_PRIMARY,
	failover.VerbDiscard:    agentv1.Role_ROLE_REPLICA,
	failover.VerbClose:      agentv1.Role_ROLE_PRIMARY,
	failover.VerbCatchUp:    agentv1.Role_ROLE_REPLICA,
	failover.VerbDrillStart: agentv1.Role_ROLE_REPLICA,
	failover.VerbDrillStop:  agentv1.Role_ROLE_REPLICA,
	failover.VerbWithhold:   agentv1.Role_ROLE_REPLICA,
	failover.VerbRestart:    agentv1.Role_ROLE_REPLICA,
	failover.VerbReclone:    agentv1.Role_ROLE_REPLICA,
	failover.VerbDetach:     agentv1.Role_ROLE_REPLICA,
	failover.VerbFetch:      agentv1.Role_ROLE_REPLICA,
	failover.VerbCell:       agentv1.Role_ROLE_PRIMARY,

	failover.VerbFencePeer:   agentv1.Role_ROLE_NONE,
	failover.VerbUnfencePeer: agentv1.Role_ROLE_NONE,
	failover.VerbCheckSync:   agentv1.Role_ROLE_REPLICA,

	failover.VerbStageRestore: agentv1.Role_ROLE_REPLICA,
}

var protections = map[v1alpha1.Protection]agentv1.Protection{
	v1alpha1.ZeroLoss:        agentv1.Protection_PROTECTION_ZERO_LOSS,
	v1alpha1.MaxAvailability: agentv1.Protection_PROTECTION_MAX_AVAILABILITY,
	v1alpha1.Asynchronous:    agentv1.Protection_PROTECTION_ASYNCHRONOUS,
}
