package scenario

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	webhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/manual"
	"tripod.dev/tripod/test/multikind/fault"
)

const pagerKey = "MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5"

// pager takes the notices whose signature holds, unless it is down.
type pager struct {
	url  string
	down atomic.Bool
	// taken has each event's text by "RUN TYPE".
	taken sync.Map
}

func (f *Fleet) openPager(t *testing.T) *pager {
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", net.JoinHostPort(f.Lab.Centers()[0].Gateway.String(), "0"))
	noError(t, err)
	p := &pager{url: "http://" + listener.Addr().String()}
	go http.Serve(listener, p)
	t.Cleanup(func() { drop(t, f, "hub", "-n", "tripod-system", "secret/pager"); listener.Close() })
	return p
}

func (p *pager) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	verifier, _ := webhooks.NewWebhook(pagerKey)
	var event struct{ Type, Source string }
	if p.down.Load() || verifier.Verify(body, r.Header) != nil || json.Unmarshal(body, &event) != nil {
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	p.taken.Store(path.Base(event.Source)+" "+event.Type, string(body))
}

func (p *pager) awaits(t *testing.T, f *Fleet, run, kind string) (text string) {
	t.Helper()
	noError(t, f.await(t.Context(), 2*time.Minute, "the pager has the notice "+kind, func(context.Context) (string, error) {
		event, _ := p.taken.Load(run + " dev.tripod.run." + kind)
		if text, _ = event.(string); text == "" {
			return "it has not come", nil
		}
		return "", nil
	}))
	return text
}

// shell runs lines in the repository's root until one fails, and wants an exit code.
func (f *Fleet) shell(t *testing.T, code int, lines ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	script := fmt.Sprintf("PATH=%q:$PATH\nkubectl() { kubernode kubectl \"$@\"; }\n%s", f.config.BinDir, strings.Join(lines, "\n"))
	cmd := exec.CommandContext(ctx, "bash", "-euo", "pipefail", "-c", script)
	cmd.Dir, cmd.Env, cmd.WaitDelay = "../../..", f.prepare(ctx, "").Env, time.Second
	cmd.Env = append(cmd.Env, "TMPDIR="+t.TempDir())
	out, err := cmd.CombinedOutput()
	if t.Logf("%s", out); cmd.ProcessState.ExitCode() != code {
		t.Fatalf("%v, want exit code %d of:\n%s", err, code, script)
	}
	return string(out)
}

func TestS42TheRunbooksOfTheManual(t *testing.T) {
	f := fleet(t)
	primary, standby, before := f.pair(t)
	p, bob, files := f.openPager(t), f.people(t, "bob")[0], manual.Manifests(t, "automation", "")
	t.Cleanup(func() {
		drop(t, f, "hub", "-n", "default", "recoveryplan/payments", "recoveryplan/whole-city", "serviceaccount/runbook", "clusterrolebinding/runbook")
	})
	var pipeline struct{ Order, Finish struct{ Script []string } }
	if err := yaml.Unmarshal([]byte(files[1]), &pipeline); err != nil || len(files) != 2 {
		t.Fatalf("the manual has %d files, want the plans and the pipeline: %v", len(files), err)
	}
	must(t)(f.create(t, "%s", files[0]))
	variables := fmt.Sprintf("HUB=%s TICKET=CHG-%d FROM=%s TO=%s PAGER_URL=%s KEY=%s", f.address(remoteCenter),
		time.Now().Unix(), standby, primary, p.url, pagerKey)
	says(t, f.shell(t, 0, append([]string{variables}, manual.Commands(t, "automation", "")...)...), "hook.books Skipped",
		"1 of 1 applications were drilled", "evidence verified: true",
		`"SERVING"`, `{"name":"clusters/north-2","ready":true,"leased":true}`, `{"name":"hook.payments","state":"Succeeded"}`,
		`"ZeroLoss"`, `{"state":"COMPLETED","verified":true`)
	f.onlyRunOf(t, "whole-city")
	says(t, f.inside(t.Context(), t, remoteCenter, `grep Recovery/StartRun /var/lib/tripod-hub/data/apiserver/audit/audit.log | grep '"verb":"create"'`),
		"system:serviceaccount:default:runbook")
	f.settled(t, standby, primary)

	variables += "; TICKET=$TICKET-back; cd $TMPDIR"
	run := strings.Fields(f.shell(t, 3, append([]string{variables}, pipeline.Order.Script...)...))[1]
	answer := "tripodctl approve " + run + " hook.books"
	says(t, p.awaits(t, f, run, "question"), "books closed?", answer)
	f.shell(t, 0, answer+" --kubeconfig "+bob)
	for range 2 {
		says(t, f.shell(t, 0, append([]string{variables}, pipeline.Finish.Script...)...), "approved by s16:bob", "verified")
	}
	p.awaits(t, f, run, "completed")
	if now := f.settled(t, primary, standby); now.Status.Epoch != before.Status.Epoch+2 {
		t.Errorf("two moves have led from epoch %d to %d", before.Status.Epoch, now.Status.Epoch)
	}
	says(t, must(t)(f.atHub(t, "-n", "pay", "get", "globalservice/ledger", "-o", "jsonpath={range .spec.endpoints[*]}{.cluster}={.weight} {end}")),
		primary+"=100", standby+"=0")
	took := f.shell(t, 0, "tripodctl preflight --plan payments | tr -s ' ' || [ $? = 2 ]")
	says(t, took, "plan drill 1", "plan switchover 1", "hook capacity drill 1", "hook traffic switchover 1")
	f.shell(t, 0, "kubectl --context hub get recoveryruns -o name | grep /whole-city | xargs kubernode kubectl --context hub delete")
}

func TestS43RunbooksOutliveTheLeader(t *testing.T) {
	f := fleet(t)
	p, batch, commands := f.openPager(t), f.openCallee(t), manual.Commands(t, "automation", "")
	p.down.Store(true)
	f.shell(t, 0, "PAGER_URL="+p.url+" KEY="+pagerKey, commands[len(commands)-1])
	noError(t, f.LeadFrom(t.Context(), remoteCenter))
	run := f.order(t, "failover", application, "--plan", f.runbook(t, "Ordered", batch.hook("BeforeRun", v1alpha1.HookPause)))
	batch.awaitCalls(t, f, 1)
	var followers []*exec.Cmd
	for range 9 { // each takes a member by chance
		cmd := f.prepare(t.Context(), "tripodctl", "run", run, "-w", "--timeout", "3m")
		out, err := cmd.StdoutPipe()
		noError(t, cmp.Or(err, cmd.Start()))
		must(t)(bufio.NewReader(out).ReadString('\n'))
		followers = append(followers, cmd)
	}
	f.inject(t, fault.Fault{Kind: fault.PowerOff, Center: remoteCenter})
	batch.awaitCalls(t, f, 2)
	batch.answer(http.StatusOK)
	for _, cmd := range followers {
		noError(t, cmd.Wait())
	}
	f.tell("every command has ended with the run")
	batch.askedFor(t, 1)
	p.down.Store(false)
	p.awaits(t, f, run, "started")
	p.awaits(t, f, run, "completed")
}

func TestS44EveryStateHasAWayOn(t *testing.T) {
	f := fleet(t)
	primary, _, _ := f.pair(t)
	t.Cleanup(func() { drop(t, f, primary, "-n", "pay", "deployment/spare") })
	f.shell(t, 0, "kubectl --context "+primary+" -n pay create deployment spare --image tripod.dev/pause:dev --replicas 0")
	broken, bob := f.openCallee(t).answer(http.StatusInternalServerError), " --kubeconfig "+f.people(t, "bob")[0]
	plan := f.runbook(t, "Ordered", "{name: spare, at: BeforeRun, scale: {in: Active, name: spare, replicas: 2}}",
		"{name: placed, at: BeforeRun, scale: {in: Active, name: ledger-api, replicas: 9}, onFailure: Continue}", broken.hook("BeforeRun", v1alpha1.HookPause))
	said := f.shell(t, 3, "tripodctl switchover pay/ledger --plan "+plan)
	run := strings.Fields(said)[1]
	says(t, said, "2 of 2 replicas are available", "would revert the change", "tripodctl run resume "+run)
	says(t, f.shell(t, 1, "tripodctl approve "+run+bob), "is not waiting for an approval of step", "tripodctl run resume "+run)
	f.shell(t, 0, "tripodctl run resume "+run)
	broken.awaitCalls(t, f, 2)
	f.shell(t, 3, "tripodctl run -w "+run)
	broken.askedFor(t, 2)
	f.shell(t, 0, "tripodctl run abort "+run)

	far := "tripodctl failover pay/ledger --to " + remoteCenter + " --key " + plan
	run = strings.Fields(f.shell(t, 3, far+" --until-asked"))[1]
	f.shell(t, 0, "tripodctl approve --reject "+run+bob)
	says(t, f.shell(t, 2, far), "Rejected")
}
