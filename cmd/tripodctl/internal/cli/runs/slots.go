package runs

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"tripod.dev/tripod/automation/hubclient"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots"
	"tripod.dev/tripod/internal/cells/slots/moves"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// SlotRequest starts and follows a run with the action MoveSlots, for the subcommands of tripodctl cells.
type SlotRequest struct{ request }

// Bind declares the flags of a command, and makes run its RunE. The timeout covers all of run.
func (o *SlotRequest) Bind(c *cobra.Command, conn *hubconn.Connection, run func(*cobra.Command, hubconn.API, []string) error) {
	o.spec = &hubv1.StartRunRequest{Action: hubv1.Run_MOVE_SLOTS}
	c.Flags().BoolVar(&o.detach, "detach", false, "do not follow the run")
	c.Flags().BoolVar(&o.spec.ValidateOnly, "dry-run", false, "print the planned moves, and change nothing")
	o.pauseLimit = c.Flags().Duration("pause-limit", 10*time.Second, "how long the moving slots may be closed before the move is rolled back")
	o.waitFlags(c)
	c.RunE = conn.WithAPI(func(cmd *cobra.Command, api hubconn.API, args []string) error {
		defer o.begin(cmd)()
		return run(cmd, api, args)
	})
}

// DryRun reports whether the command must change nothing.
func (o *SlotRequest) DryRun() bool { return o.spec.GetValidateOnly() }

// Progress returns the writer for progress lines.
func (o *SlotRequest) Progress(cmd *cobra.Command) io.Writer { return o.progress(cmd) }

// Submit requests the moves and, unless detached, follows the run. It succeeds if no slot has to move.
func (o *SlotRequest) Submit(cmd *cobra.Command, api hubconn.API, selection *hubv1.MoveSlots) error {
	o.spec.MoveSlots = selection
	return o.run(cmd, api, nil)
}

// Validate returns the error with which the hub would refuse the moves. It prints and changes nothing.
func (o *SlotRequest) Validate(cmd *cobra.Command, api hubconn.API, selection *hubv1.MoveSlots) error {
	request := proto.CloneOf(o.spec)
	request.MoveSlots, request.PauseLimit, request.ValidateOnly = selection, durationpb.New(*o.pauseLimit), true
	if _, err := api.StartRun(cmd.Context(), request); hubclient.Cause(err).GetReason() != hubv1.ReasonNothingToDo {
		return err
	}
	return nil
}

// PrintPlan prints moves that the hub cannot plan, because they depend on a change that a dry run has not made.
func (o *SlotRequest) PrintPlan(cmd *cobra.Command, keySpace string, plan []v1alpha1.SlotMove) error {
	run := &hubv1.Run{Action: hubv1.Run_MOVE_SLOTS, KeySpace: keySpace}
	for _, m := range plan {
		run.SlotMoves = append(run.SlotMoves, &hubv1.Run_SlotMove{Slots: m.Slots, Source: m.From, Target: m.To, Phase: string(v1alpha1.SlotsPending)})
	}
	return o.print(cmd, run)
}

func printSlotPlan(w io.Writer, plan []*hubv1.Run_SlotMove) error {
	if len(plan) == 0 {
		return nil
	}
	var rows [][]string
	for _, m := range plan {
		set, err := slots.Parse(m.GetSlots())
		if err != nil {
			return err
		}
		rows = append(rows, []string{m.GetSource(), m.GetTarget(), fmt.Sprint(set.Len()), m.GetSlots()})
	}
	return output.Table(w, []string{"FROM", "TO", "COUNT", "SLOTS"}, rows)
}

// PrintSlotMoves prints the progress and the write pause of each move.
func PrintSlotMoves(w io.Writer, all ...v1alpha1.SlotMoveStatus) error {
	if len(all) == 0 {
		return nil
	}
	var rows [][]string
	for _, m := range all {
		var count, lag, paused string
		if m.Phase == v1alpha1.SlotsCopying {
			count = fmt.Sprintf("%d of about %d", m.CopiedRows, max(m.Rows, m.CopiedRows))
		} else if m.Digest != "" {
			count = fmt.Sprint(m.Rows)
		}
		if pause, measured := moves.Pause(&m); measured {
			paused = pause.Round(time.Millisecond).String()
		} else if m.LagBytes > 0 {
			lag = humanize.IBytes(uint64(m.LagBytes))
		}
		rows = append(rows, []string{m.Slots, m.From, m.To, string(m.Phase), count, lag, paused, strings.TrimSpace(m.Reason + " " + output.OneLine(m.Message))})
	}
	return output.Table(w, []string{"SLOTS", "FROM", "TO", "PHASE", "ROWS", "LAG", "PAUSE", "MESSAGE"}, output.PlainRows(rows))
}

// copyProgress is the end of a progress line while rows are copied. It advances in steps of 5%, which limits the number of lines.
func copyProgress(run *hubv1.Run) string {
	for _, m := range run.GetSlotMoves() {
		if m.GetPhase() == string(v1alpha1.SlotsCopying) && m.GetRowCount() > 0 {
			return fmt.Sprintf(" (%d%% of about %d rows)", 5*min(20, 20*m.GetCopiedRowCount()/m.GetRowCount()), m.GetRowCount())
		}
	}
	return ""
}
