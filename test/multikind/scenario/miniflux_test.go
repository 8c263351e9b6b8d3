package scenario

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os/exec"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/fault"
)

// These are the documented exit codes of tripodctl.
const exitNotReady, exitNotServing = 2, 5

// feeds is an unchanged Miniflux with its PostgreSQL.
type feeds struct {
	*shop
	t      *testing.T
	client *webClient
}

// S195: reports measure Miniflux, and agree with a client's journal.
func TestS195ReportsMeasureTheApplication(t *testing.T) {
	f := protectFeeds(t)
	t.Run("a rule that locks the application out of a standby", f.wantSignInToFailPreflight)
	since := time.Now()
	f.rotatesPassword()
	f.wantOutage("a restart without a run", since, "")

	f.wantStaleSecretToFailPreflight()
	f.kubectl(t, "direct-north-1", "label secret/db "+v1alpha1.LabelLocal+"=true")
	f.awaitReady()
	since = time.Now()
	f.exits(exitNotServing, "switchover", "feeds/db", "--to", "north-2")
	f.wantReturn()
	f.wantOutage("a failed switchover and its return", since, "")
	says(t, f.exits(exitNotReady, "compliance", "-n", "feeds", "-o", "csv"), "feeds/db,Missed,")

	f.kubectl(t, "hub", `patch secret/db -p {"stringData":{"POSTGRES_PASSWORD":"second-password"}}`)
	f.kubectl(t, "direct-north-1", "label secret/db "+v1alpha1.LabelLocal+"-")
	f.kubectl(t, "direct-north-2", "wait secret/db --for jsonpath={.data.POSTGRES_PASSWORD}=c2Vjb25kLXBhc3N3b3Jk --timeout 1m")
	f.awaitReady()
	since = time.Now()
	f.exits(0, "switchover", "feeds/db", "--to", "north-2")
	f.wantOutage("a switchover", since, v1alpha1.ActionSwitchover)

	f.kubectl(t, "direct-north-2", `patch secret/db -p {"stringData":{"ADDED":"new"}}`)
	f.kubectl(t, "direct-north-1", "wait secret/db --for jsonpath={.data.ADDED}=bmV3 --timeout 30s")
	f.kubectl(t, "hub", "wait tapp/db --for condition=SharedConfigInSync --timeout 30s")
	f.awaitReady()
	noError(t, f.AwaitNoLossBeside(t.Context(), "north-2"))
	noError(t, f.LeadFrom(t.Context(), "north-2")) // The leader that has seen the last passing probe is lost too.
	since = time.Now()
	f.inject(t, fault.Fault{Kind: fault.PowerOff, Center: "north-2"})
	f.wantOutage("a power loss", since, v1alpha1.ActionFailover)
	noError(t, f.Repair(t.Context()))

	f.kubectl(t, "hub", "wait tapp/db --for condition=Protected --timeout 2m")
	f.exits(0, "remove", "protection", "feeds/db", "--yes")
	says(t, f.exits(exitNotReady, "compliance", "-n", "feeds", "-o", "csv"), "feeds/db,Missed,", ",Removed,")
}

func protectFeeds(t *testing.T) *feeds {
	f := &feeds{shop: &shop{Fleet: fleet(t), namespace: "feeds"}, t: t}
	f.clearsAway(t, f.namespace)
	f.follows(t, "protect-an-application", "1. Deploy Miniflux", "make miniflux", "")
	f.kubectl(t, "direct-north-1", "label namespace/feeds pod-security.kubernetes.io/enforce=baseline")
	f.apply(t, "direct-north-1", `{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: reports, namespace: feeds},
		spec: {podSelector: {matchLabels: {app: reports}}}}`)
	f.follows(t, "protect-an-application", "2. Protect it", ",south-1", "")
	says(t, f.kubectl(t, "direct-north-2", "get namespace/feeds networkpolicy/reports --show-labels"), "enforce=baseline", "app=reports")
	f.kubectl(t, "hub", `patch tapp/db --type merge -p {"spec":{"probe":{"recoveryTimeoutSeconds":35}}}`)
	f.follows(t, "runs", "When the application does not serve", "-n pay", "-n feeds", "ledger", "db")
	f.client = f.newWebClient("web.feeds.example.test", "31280")
	f.client.start(t, f.Fleet, minifluxAPI)
	f.awaitWrites(time.Now(), 0)
	return f
}

func (f *feeds) awaitReady() {
	f.kubectl(f.t, "hub", "wait tapp/db --for condition=Ready --timeout 2m")
}

// exits runs tripodctl, checks its exit code, and returns its output.
func (f *feeds) exits(want int, arguments ...string) string {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(f.t.Context(), 3*time.Minute)
	defer cancel()
	command := f.prepare(ctx, "tripodctl", arguments...)
	out, err := command.CombinedOutput()
	f.t.Logf("tripodctl %s\n%s", strings.Join(arguments, " "), out)
	if _, exited := errors.AsType[*exec.ExitError](err); err != nil && !exited || command.ProcessState.ExitCode() != want {
		f.t.Fatalf("the command ended with %v, want the exit code %d", err, want)
	}
	return string(out)
}

func (f *feeds) awaitApplication(what string, holds func(*v1alpha1.ApplicationStatus) bool) *v1alpha1.ApplicationStatus {
	f.t.Helper()
	var app v1alpha1.Application
	noError(f.t, f.await(f.t.Context(), 2*time.Minute, what, func(ctx context.Context) (string, error) {
		api, err := f.API("north-2")
		if app = (v1alpha1.Application{}); err == nil {
			err = api.Get(ctx, client.ObjectKey{Namespace: "feeds", Name: "db"}, &app)
		}
		if err != nil || holds(&app.Status) {
			return "", err
		}
		return fmt.Sprintf("%+v %+v %+v %+v", app.Status.Health, app.Status.LastRun, app.Status.Outages, app.Status.Inspection), nil
	}))
	return &app.Status
}

// wantSignInToFailPreflight gives the standby a pg_hba.conf that admits only the pods of the primary's cluster.
func (f *feeds) wantSignInToFailPreflight(t *testing.T) {
	home := f.Lab.Centers()[0]
	f.allowInspection(t, netip.PrefixFrom(home.Address, 24).Masked())
	t.Cleanup(func() {
		must(t)(f.Kubectl(context.WithoutCancel(t.Context()), nil, "--context", "hub", "-n", "feeds", "patch", "tapp/db", "--type", "merge",
			"-p", `{"spec":{"inspection":null}}`))
	})
	f.kubectl(t, "hub", `patch tapp/db --type merge -p {"spec":{"inspection":{"signIns":`+
		`[{"name":"web","dataset":"db","database":"feeds","user":"feeds","passwordSecret":"db","passwordKey":"POSTGRES_PASSWORD"}]}}}`)
	awaitSignIns := func(rules string, passed, rejected int) {
		must(t)(f.Kubectl(t.Context(), nil, "--context", "hub", "-n", "feeds", "patch", "dset/db", "--type", "json", "-p",
			fmt.Sprintf(`[{"op": "add", "path": "/spec/members/1/parameters/pg_hba.conf", "value": "host all all %s scram-sha-256"}]`, rules)))
		f.awaitApplication(fmt.Sprintf("%d sign-ins pass", passed), func(st *v1alpha1.ApplicationStatus) bool {
			count := map[string]int{}
			for _, r := range cmp.Or(st.Inspection, &v1alpha1.InspectionStatus{}).Results {
				if r.Probe == v1alpha1.InspectSignIn {
					count[strings.TrimPrefix(r.Reason, "HighLatency")]++
				}
			}
			return count[""] == passed && count["SignInRejected"] == rejected
		})
	}
	awaitSignIns(home.PodCIDR.String(), 2, 2)
	f.kubectl(t, "hub", "wait tapp/db --for jsonpath={.status.health.state}=Degraded --timeout 30s")
	says(t, f.exits(exitNotReady, "preflight", "feeds/db"), "SignIn web/north-2", "pg_hba.conf")
	awaitSignIns("all", 4, 0)
}

// rotatesPassword changes the password in the database and in north-1's Secret, while Miniflux is stopped.
func (f *feeds) rotatesPassword() {
	f.kubectl(f.t, "direct-north-1", "scale deployment/miniflux --replicas 0")
	f.awaitApplication("an outage has begun", func(st *v1alpha1.ApplicationStatus) bool {
		return len(st.Outages) > 0 && st.Outages[len(st.Outages)-1].EndedAt == nil
	})
	must(f.t)(f.Kubectl(f.t.Context(), nil, "--context", "direct-north-1", "-n", "feeds", "exec", "db-0", "--",
		"psql", "postgres://feeds:first-password@db/feeds", "-c", "ALTER ROLE feeds PASSWORD 'second-password'"))
	f.kubectl(f.t, "direct-north-1", `patch secret/db -p {"stringData":{"POSTGRES_PASSWORD":"second-password"}}`)
	f.kubectl(f.t, "direct-north-1", "scale deployment/miniflux --replicas 1")
}

// wantStaleSecretToFailPreflight undoes the rotation in the standby's cluster, after the hub has copied it there.
func (f *feeds) wantStaleSecretToFailPreflight() {
	f.kubectl(f.t, "direct-north-2", "wait secret/db --for jsonpath={.data.POSTGRES_PASSWORD}=c2Vjb25kLXBhc3N3b3Jk --timeout 30s")
	f.kubectl(f.t, "direct-north-2", `patch secret/db -p {"stringData":{"POSTGRES_PASSWORD":"first-password"}}`)
	f.kubectl(f.t, "hub", "wait tapp/db --for condition=SharedConfigInSync=false --timeout 30s")
	f.kubectl(f.t, "hub", `wait tapp/db --for jsonpath={.status.conditions[?(@.type=="StandbyReady")].reason}=StandbyReferences --timeout 30s`)
	f.kubectl(f.t, "hub", "wait tapp/db --for condition=Ready=false --timeout 30s")
	says(f.t, f.exits(exitNotReady, "preflight", "feeds/db"), "StandbyReferences", "secrets/db")
}

func (f *feeds) wantReturn() {
	st := f.awaitApplication("Miniflux is back in north-1", func(st *v1alpha1.ApplicationStatus) bool {
		return st.LastRun != nil && st.LastRun.Serving == v1alpha1.ResultServing && st.Active[0] == "north-1"
	})
	back, err := f.recoveryRun(f.t.Context(), st.LastRun.Name)
	noError(f.t, err)
	says(f.t, f.exits(0, "report", back.Spec.ReturnOf), "ApplicationNotServing", back.Name)
}

// awaitWrites returns the client's outage, once it is at least as long as least and writes have succeeded for three seconds.
func (f *feeds) awaitWrites(since time.Time, least time.Duration) (outage time.Duration) {
	f.t.Helper()
	noError(f.t, f.await(f.t.Context(), 2*time.Minute, "the client writes", func(context.Context) (string, error) {
		var writes int
		if outage, writes = f.client.outageSince(since); outage < least || writes < 15 {
			return fmt.Sprintf("%d writes after an outage of %v", writes, outage), nil
		}
		return "", nil
	}))
	return outage
}

// wantOutage compares the client's outage with the recorded one, and with the run's measurement if there is an action.
func (f *feeds) wantOutage(what string, since time.Time, action v1alpha1.Action) {
	f.t.Helper()
	seen := f.awaitWrites(since, time.Second)
	compare := func(figure string, reported time.Duration) {
		f.tell(fmt.Sprintf("%s: the client's outage was %v, and %s is %v", what, seen.Round(time.Millisecond), figure, reported))
		if (reported - seen).Abs() > 2*time.Second {
			f.t.Errorf("%s: %s differs from the client's journal by %v", what, figure, reported-seen)
		}
	}
	st := f.awaitApplication("the outage is recorded", func(st *v1alpha1.ApplicationStatus) bool {
		return len(st.Outages) > 0 && st.Outages[len(st.Outages)-1].EndedAt != nil && st.Outages[len(st.Outages)-1].EndedAt.After(since) &&
			(action == "" || st.LastRun.Phase == string(v1alpha1.RunCompleted))
	})
	var recorded time.Duration
	for _, o := range st.Outages {
		if o.EndedAt.After(since) {
			recorded += o.Duration(time.Time{})
		}
	}
	if compare("the recorded outage", recorded); action == "" {
		return
	}
	served, err := time.ParseDuration(st.LastRun.ApplicationRTOSeconds + "s")
	noError(f.t, err)
	compare(fmt.Sprintf("the application RTO of the %s (database: %s s)", action, st.LastRun.RTOSeconds), served)
}
