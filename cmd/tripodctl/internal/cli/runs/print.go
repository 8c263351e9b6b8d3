package runs

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots/moves"
)

func PrintRun(w io.Writer, run *v1alpha1.RecoveryRun) error {
	s := run.Status
	switch {
	case run.Spec.Action.Drains():
		fmt.Fprintf(w, "%s: %s of %s\n", run.Name, strings.Replace(string(run.Spec.Action), "Evacuate", "Evacuation", 1), run.Spec.From.Name())
	case run.Spec.Slots != nil:
		fmt.Fprintf(w, "%s: MoveSlots in KeySpace %s (moves rows between shards)\n", run.Name, subject(run))
	default:
		fmt.Fprintf(w, "%s: %s of %s from %s to %s\n", run.Name, run.Spec.Deed(), subject(run),
			cmp.Or(run.Spec.RestoreSource(), run.Spec.From.Name(), "anywhere"), cmp.Or(run.Destination().Name(), "the best target"))
	}
	printRequest(w, &run.Spec)
	fmt.Fprintf(w, "phase     %s\n", withReason(cmp.Or(string(s.Phase), "Pending"), s.Reason))
	if s.Message != "" {
		fmt.Fprintf(w, "message   %s\n", output.OneLine(run.BareMessage()))
	}
	printFindings(w, s.Maintenance)
	for _, path := range run.Ways() {
		fmt.Fprintf(w, "next      %s   # %s\n", path.Command, output.OneLine(path.Who))
	}
	if s.Loss != nil {
		fmt.Fprintf(w, "loss      %s\n", s.Loss.Message)
	}
	if err := cmp.Or(printApplications(w, s), PrintSlotMoves(w, moves.Progress(run)...)); err != nil {
		return err
	}
	printMeasured(w, s.Measured)
	printServing(w, run)
	for _, d := range s.Datasets {
		if run.Spec.Action == v1alpha1.ActionDrill {
			fmt.Fprintf(w, "dataset   %s: a drill does not move the primary\n", d.Name)
			continue
		}
		fmt.Fprintf(w, "dataset   %s: old primary %s; new primary promoted: %t; traffic switched: %t; epoch from %d to %d\n",
			d.Name, describeFence(d.FenceProof), d.Promoted, d.Routed, d.PreviousEpoch, d.Epoch)
	}
	if len(s.Steps) == 0 {
		return nil
	}
	var rows [][]string
	for _, step := range s.Steps {
		took := ""
		if step.FinishedAt != nil {
			took = step.FinishedAt.Sub(step.StartedAt.Time).Round(time.Millisecond).String()
		}
		first, _, _ := strings.Cut(cmp.Or(step.Message, step.Asks), "\n")
		rows = append(rows, []string{step.Name, step.Cluster, step.Dataset, string(step.State), took, output.OneLine(first)})
	}
	defer printHookResults(w, s.Steps)
	return output.Table(w, []string{"STEP", "CLUSTER", "DATASET", "STATE", "TOOK", "MESSAGE"}, rows)
}

// withReason returns "Phase (Reason)". Either part may be empty.
func withReason(phase, reason string) string {
	if phase == "" || reason == "" {
		return phase + reason
	}
	return phase + " (" + reason + ")"
}

// withMessage returns "state: message" on one line. Either part may be empty.
func withMessage(state, message string) string {
	if state != "" && message != "" {
		state += ": "
	}
	return output.OneLine(state + message)
}

// describeFence says whether the old primary is known to have stopped, and how that is known.
func describeFence(proof v1alpha1.FenceProof) string {
	switch proof {
	case v1alpha1.FenceNone:
		return "not confirmed as stopped"
	case v1alpha1.FenceAcknowledged:
		return "confirmed as stopped (Acknowledged)"
	case v1alpha1.FenceElapsed:
		return "stopped because its lease expired (ElapsedTime)"
	case v1alpha1.FenceStorage:
		return "blocked by the storage system (StorageFence)"
	case v1alpha1.FenceAttested:
		return "powered off, as two users confirmed (Attested)"
	case v1alpha1.FenceNotGranted:
		return "was never allowed to start (NotGranted)"
	}
	return "stopped (fence " + string(proof) + ")"
}

func printRequest(w io.Writer, spec *v1alpha1.RecoveryRunSpec) {
	for _, line := range [][2]string{{"change", spec.ChangeNumber}, {"reason", spec.Reason}, {"override", string(spec.Override)}} {
		if line[1] != "" {
			fmt.Fprintf(w, "%-9s %s\n", line[0], output.OneLine(line[1]))
		}
	}
}

// printMeasured prints the durations that are known so far.
func printMeasured(w io.Writer, m *v1alpha1.Measured) {
	if m == nil {
		return
	}
	var parts []string
	for _, part := range [][2]string{{"detect", m.DetectSeconds}, {"fence", m.FenceSeconds}, {"promote", m.PromoteSeconds}, {"route", m.RouteSeconds},
		{"RTO", m.RTO()}, {"application RTO", m.ApplicationRTOSeconds}, {"estimated RTO", m.EstimatedRTOSeconds}} {
		if part[1] != "" {
			parts = append(parts, part[0]+" "+part[1]+"s")
		}
	}
	if m.RPO != "" {
		parts = append(parts, "RPO "+m.RPO)
	}
	if len(parts) > 0 {
		fmt.Fprintf(w, "measured  %s\n", strings.Join(parts, ", "))
	}
	if m.PauseSeconds != "" {
		fmt.Fprintf(w, "pause     writes were blocked for at most %ss\n", m.PauseSeconds)
	}
}

func printServing(w io.Writer, run *v1alpha1.RecoveryRun) {
	switch s := &run.Status; {
	case s.ApplicationDrill != nil && s.ApplicationDrill.Result != v1alpha1.ResultServing: // The run's message has the details.
		fmt.Fprintf(w, "serving   %s\n", withReason(string(s.ApplicationDrill.Result), s.ApplicationDrill.Reason))
	case run.Spec.Action == v1alpha1.ActionDrill && len(s.Datasets) > 0 && s.Phase.Finished():
		fmt.Fprintf(w, "serving   %s\n", output.OneLine(s.ApplicationDrill.Summary()))
	case s.Serving != "" || s.Measured.RTO() != "" && s.Phase.Finished():
		fmt.Fprintf(w, "serving   %s\n", DescribeServing(s.Serving, s.Measured.ApplicationRTO()))
	}
}

// DescribeServing says whether an application served after its move, and after how many seconds.
func DescribeServing(result v1alpha1.ServingResult, seconds string) string {
	if result == v1alpha1.ResultServing {
		return "the application served " + seconds + "s after the outage began"
	}
	if result == v1alpha1.ResultNotServing {
		return "the application DID NOT SERVE after the move"
	}
	return "not measured: the RTO covers only the primary. To measure the application, see spec.probe.verifies"
}

// subject describes what a run moves.
func subject(run *v1alpha1.RecoveryRun) string {
	if run.Spec.Slots != nil {
		return run.Spec.Application.Namespace + "/" + run.Spec.Slots.KeySpace
	}
	if run.Spec.ForPlan() {
		if run.Spec.Plan != "" {
			return "plan " + run.Spec.Plan
		}
		return "everything"
	}
	return run.Spec.Application.Namespace + "/" + run.Spec.Application.Name
}

// printApplications prints the order and the state of a plan's run.
func printApplications(w io.Writer, s v1alpha1.RecoveryRunStatus) error {
	if len(s.Applications) == 0 {
		return nil
	}
	if p := s.Progress; p != nil {
		fmt.Fprintf(w, "progress  %d of %d applications moved; %d in progress, %d not started, %d stuck, %d blocked by a dependency, %d failed\n",
			p.Completed, p.Applications, p.Running, p.Waiting, p.Stuck, p.Held, p.Failed)
	}
	var rows [][]string
	for i := range s.Applications {
		a := &s.Applications[i]
		wave := fmt.Sprint(a.Wave)
		if int(a.Wave) < len(s.Waves) {
			wave = s.Waves[a.Wave].Name
		}
		loss := ""
		if a.Loss != nil && a.Loss.Possible {
			if loss = fmt.Sprintf("%ds", a.Loss.Seconds); a.Loss.Bytes > 0 {
				loss += fmt.Sprintf(" %dB", a.Loss.Bytes)
			}
			if a.Loss.Extent == v1alpha1.LossUnknown {
				loss = lossUnknown
			}
		}
		state := string(a.State)
		if state == "" {
			state = "Waiting"
		}
		rows = append(rows, []string{a.Key(), wave, state, a.Target, loss, a.Run, withMessage(a.Reason, a.Message)})
	}
	return output.Table(w, []string{"APPLICATION", "WAVE", "STATE", "TARGET", "LOSS", "RUN", "WHY"}, rows)
}

// printHookResults prints the hook results that have several lines, such as a Job's log.
func printHookResults(w io.Writer, steps []v1alpha1.RunStep) {
	for _, step := range steps {
		if strings.Contains(step.Message, "\n") {
			fmt.Fprintf(w, "\n%s:\n", step.Name)
			for line := range strings.SplitSeq(step.Message, "\n") {
				fmt.Fprintf(w, "  | %s\n", output.OneLine(line))
			}
		}
	}
}
