// Package drivers has the command that runs the conformance suite on a dataset driver.
package drivers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/conformance"
	"tripod.dev/tripod/internal/exit"
)

const driverTestHelp = `Run the conformance suite against a dataset driver, and report each rule.

The suite promotes, fences and stops one replica, so use a replica that you created for the test.
It refuses a replica that already has an epoch. It does not need a hub.

The driver is one of:
  NAME --socket PATH   a driver that serves tripod.driver.v1 at a Unix socket
  NAME --hooks FILE    a hook in an agent's file of hooks: HTTP, gRPC or a command
  NAME                 a built-in driver without a guard, in the cluster of --kubeconfig

The suite does not test replication between two replicas, divergence or power loss.
The exit code is 2 if a rule was broken.`

func NewCommand(version string) *cobra.Command {
	c := &cobra.Command{
		Use:     "driver",
		Short:   "Test dataset drivers",
		Example: "  tripodctl driver test array --hooks hooks.yaml --dataset test/one",
	}
	c.AddCommand(newDriverTestCommand(version))
	return c
}

func newDriverTestCommand(version string) *cobra.Command {
	var subject driverUnderTest
	var output string
	c := &cobra.Command{
		Use: "test NAME --dataset NAMESPACE/NAME", Short: "Run the conformance suite against a driver", Long: driverTestHelp,
		Example: "  tripodctl driver test array --hooks hooks.yaml --dataset test/one --parameter lun=17\n" +
			"  tripodctl driver test csi-addons --dataset test/one --parameter claims=data --parameter replicationClass=mirror",
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if output != "text" && output != "json" {
				return fmt.Errorf("--output %q is invalid: use text or json", output)
			}
			subject.name, subject.kubeconfig, subject.context = args[0], cmd.Flag("kubeconfig").Value.String(), cmd.Flag("context").Value.String()
			subject.log = slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), nil))
			rig, err := subject.rig(cmd.Context())
			if err != nil {
				return err
			}
			return testDriver(cmd.Context(), cmd.OutOrStdout(), rig, version, output == "json")
		},
	}
	set := c.Flags()
	set.StringVar(&subject.socket, "socket", "", "path of the driver's Unix socket")
	set.StringVar(&subject.hooks, "hooks", "", "path of the hooks file, for a driver that is implemented as a hook")
	set.StringVar(&subject.dataset, "dataset", "", "NAMESPACE/NAME of the dataset, passed to the driver (required)")
	set.StringVar(&subject.cluster, "cluster", "test", "cluster name passed to the driver")
	set.StringArrayVar(&subject.parameters, "parameter", nil, "NAME=VALUE parameter of the replica; may be repeated")
	set.StringVar(&subject.address, "address", "", "HOST:PORT where the replica listens; it must refuse connections after it is stopped")
	set.StringVar(&subject.restart, "restart", "", "command that kills and restarts the driver, for the crash recovery tests")
	set.StringVar(&subject.peer, "fence-peer", "", "also test storage fencing, by blocking and restoring this cluster's access to the storage")
	set.DurationVar(&subject.timeout, "patience", 30*time.Second, "how long to retry a failing call")
	set.StringVarP(&output, "output", "o", "text", "text or json")
	return c
}

// DriverReport is the result of the conformance suite.
type DriverReport struct {
	Driver  string               `json:"driver"`
	Version string               `json:"version"`
	Dataset string               `json:"dataset"`
	Suite   string               `json:"suite"`
	Results []conformance.Result `json:"results"`
}

// testDriver prints text as results arrive, or JSON at the end.
func testDriver(ctx context.Context, out io.Writer, rig conformance.Rig, version string, asJSON bool) error {
	if err := checkUnused(ctx, rig); err != nil {
		return err
	}
	report := DriverReport{Driver: rig.Name, Version: rig.Driver.Identity().Version, Dataset: rig.Dataset.Key(), Suite: version}
	text := out
	if asJSON {
		text = io.Discard
	}
	fmt.Fprintf(text, "Driver %s %s, dataset %s, conformance suite of tripodctl %s\n\n", report.Driver, report.Version, report.Dataset, report.Suite)
	count := map[conformance.Verdict]int{}
	for result := range conformance.Run(ctx, rig) {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		report.Results = append(report.Results, result)
		count[result.Verdict]++
		printRule(text, result)
	}
	fmt.Fprintf(text, "\n%d passed, %d failed, %d skipped.\n", count[conformance.Passed], count[conformance.Failed], count[conformance.Skipped])
	var err error
	if asJSON {
		encoder := json.NewEncoder(out)
		encoder.SetIndent("", "  ")
		err = encoder.Encode(report)
	}
	if count[conformance.Failed] > 0 {
		return errors.Join(err, exit.ErrNotReady)
	}
	return err
}

// checkUnused refuses to run the suite on a replica that a fleet uses.
func checkUnused(ctx context.Context, rig conformance.Rig) error {
	ctx, cancel := context.WithTimeout(ctx, rig.Patience)
	defer cancel()
	switch o := rig.Driver.Observe(ctx, rig.Dataset); {
	case o.State == driver.StateUnknown:
		return fmt.Errorf("no conformance test was run, because the driver cannot report the replica's state: %s", o.Message)
	case o.State == "":
		return errors.New(
			`no conformance test was run, because the driver's Observe call returned no state: ` +
				`for a new replica it must return {"role": "ROLE_NONE", "state": "Stopped"}`)
	case o.Epoch != 0:
		return fmt.Errorf("no conformance test was run, because dataset %s is already in use. The tests would stop its replica, so use a new dataset",
			rig.Dataset.Key())
	}
	return nil
}

func printRule(out io.Writer, r conformance.Result) {
	const indent = "\n           "
	switch r.Verdict {
	case conformance.Passed:
		fmt.Fprintf(out, "  passed   %s (%.1f s)\n", r.Rule, r.Seconds)
	case conformance.Skipped:
		fmt.Fprintf(out, "  skipped  %s: %s\n", r.Rule, r.Found)
	default:
		fmt.Fprintf(out, "  FAILED   %s%s%s%sWhy it matters: %s.\n", r.Rule, indent, strings.ReplaceAll(r.Found, "\n", indent), indent, r.Why)
	}
}
