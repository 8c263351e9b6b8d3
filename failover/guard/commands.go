package guard

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// resultsKept bounds the memory of finished commands.
const resultsKept = 128

type job struct {
	command *agentv1.GuardCommand
	reply   func(*agentv1.GuardResult)
}

// worker is the one goroutine that does commands, and the door to it.
type worker struct{ *Guard }

// command takes one command; reply is called once, perhaps from another goroutine. A
// finished command is answered again without being done again.
func (g worker) command(cmd *agentv1.GuardCommand, reply func(*agentv1.GuardResult)) {
	switch cmd.GetWork().(type) {
	case *agentv1.GuardCommand_Verify:
		enqueue(g.verifyJobs, job{cmd, reply})
		return
	case *agentv1.GuardCommand_Cell:
		enqueue(g.cellJobs, job{cmd, reply})
		return
	case *agentv1.GuardCommand_WithholdPledges:
		enqueue(g.withholdJobs, job{cmd, reply})
		return
	case *agentv1.GuardCommand_ConfirmPledge:
		reply(pledgeServer(g).confirm(cmd))
		return
	case *agentv1.GuardCommand_StageRestore:
		reply(failed(cmd, g.parts.Stager.Request(g.cfg.Identity.Dataset, cmd.GetStageRestore())))
		return
	}
	g.parts.Dialect.Hear(cmd)
	g.mu.Lock()
	done := g.results[cmd.GetId()]
	if isFence(cmd) && done == nil && g.core.Admit(cmd, g.cfg.Clock()) == nil && g.interrupt != nil {
		// What waits in the queue is older now than what has been seen.
		g.interrupt()
	}
	g.mu.Unlock()
	if done != nil {
		reply(done)
		return
	}
	enqueue(g.work, job{cmd, reply})
}

func enqueue(queue chan<- job, j job) {
	select {
	case queue <- j:
	default:
		j.reply(failed(j.command, errors.New("tripod-guard in the database pod refused the command, because too many commands are already queued")))
	}
}

// run does one command after the other until ctx ends.
func (g worker) run(ctx context.Context) {
	g.describe(ctx)
	for {
		select {
		case <-g.ended:
			g.reviveReplica(ctx)
			g.describe(ctx)
			g.revive(ctx)
		case j := <-g.work:
			j.reply(g.do(ctx, j.command))
		case <-ctx.Done():
			return
		}
	}
}

func (g worker) do(ctx context.Context, cmd *agentv1.GuardCommand) *agentv1.GuardResult {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	name, began := workName(cmd), g.cfg.Clock()
	g.mu.Lock()
	if done := g.results[cmd.GetId()]; done != nil {
		g.mu.Unlock()
		return done
	}
	g.busy, g.interrupt = name, cancel
	if cmd.GetStartReplica() != nil && g.core.Mode() == replica {
		// Drivers report a starting replica as stopped, and the hub does not choose such a replica as a new primary's standby.
		g.busy = "ChangeSource"
	}
	if g.cancelVerify != nil && cmd.GetWaitFor() == nil && cmd.GetSetOptions() == nil {
		g.cancelVerify()
	}
	if cmd.GetCopy() != nil || cmd.GetRewind() != nil {
		g.transfer = cmd
	}
	err := g.core.Admit(cmd, g.cfg.Clock())
	if err == nil {
		g.lastChange, err = nextChange(g.lastChange, g.core.Mode(), cmd)
	}
	g.mu.Unlock()
	wake(g.rearm) // the command may have a newer epoch

	saved := g.save()
	var served time.Duration
	if cmd.GetClose() != nil {
		served = time.Duration(g.cfg.Clock() - began) // the save takes seconds on a slow disk
	}
	var divergence *agentv1.Divergence
	// A full disk must not keep a primary alive: a fence needs no memory.
	if err == nil && (saved == nil || isFence(cmd)) {
		divergence, err = g.bounded(ctx, cmd)
		monitor(g).countStart(ctx, cmd, err)
		saved = g.save()
	}
	err = errors.Join(err, saved)
	g.set(func() { g.busy, g.interrupt, g.transfer = "", nil, nil })
	if !isFence(cmd) && (cmd.GetClose() == nil || err != nil) { // a clean shutdown has just read the position
		g.describe(ctx)
	}
	result := failed(cmd, err)
	result.Status, result.Divergence, result.ServedMillis = g.Status(), divergence, served.Milliseconds()
	g.keep(result)
	g.notify()
	log := g.cfg.Log.With("dataset", g.cfg.Identity.Key(), "step", name, "run", cmd.GetId(),
		"epoch", cmd.GetEpoch(), "outcome", result.GetOutcome().String(), "error", result.GetMessage())
	if err != nil {
		log.Info("tripod-guard could not complete a command")
	} else {
		log.Info("tripod-guard completed a command")
	}
	return result
}

// keep remembers a final answer. One that may be tried again is not kept.
func (g worker) keep(r *agentv1.GuardResult) {
	if r.GetOutcome() != agentv1.Outcome_OUTCOME_DONE || r.GetId() == "" {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.results[r.GetId()] = proto.CloneOf(r)
	g.order = append(g.order, r.GetId())
	if len(g.order) > resultsKept {
		delete(g.results, g.order[0])
		g.order = g.order[1:]
	}
}

func failed(cmd *agentv1.GuardCommand, err error) *agentv1.GuardResult {
	r := &agentv1.GuardResult{Id: cmd.GetId(), Outcome: agentv1.Outcome_OUTCOME_DONE}
	switch {
	case err == nil:
	case errors.Is(err, ErrOlder), errors.Is(err, ErrRefused):
		r.Outcome, r.Message = agentv1.Outcome_OUTCOME_REFUSED, err.Error()
	default:
		r.Outcome, r.Message = agentv1.Outcome_OUTCOME_FAILED, err.Error()
	}
	return r
}

func isFence(cmd *agentv1.GuardCommand) bool {
	_, fence := cmd.GetWork().(*agentv1.GuardCommand_Fence)
	return fence
}

func workName(cmd *agentv1.GuardCommand) string {
	if cmd.GetWork() == nil {
		return "unknown"
	}
	_, name, _ := strings.Cut(fmt.Sprintf("%T", cmd.GetWork()), "_")
	return name
}

// describe refreshes what a stopped copy says about itself. Reading a long log
// must not hold up a command: it is cut short.
func (g worker) describe(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if g.mode() != agentv1.DatabaseMode_DATABASE_MODE_STOPPED || !g.formed() {
		return
	}
	if position, branch, err := g.parts.Copier.Position(ctx); err == nil {
		g.set(func() { g.position, g.branch = position, branch })
	}
}

func (g *Guard) formed() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.core.snapshot().Formed
}
