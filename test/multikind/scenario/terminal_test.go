package scenario

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/test/manual"
	"tripod.dev/tripod/test/multikind/fault"
)

const terminalPolicy = `
apiVersion: tripod.dev/v1alpha1
kind: TerminalPolicy
metadata: {name: bank}
spec:
  clusters: [south-1]
  rules:
  - {name: look, groups: [dba], namespaces: [pay], runAs: {user: terminal}, programs: [{command: [cat, "/etc/*"]}]}
  - {name: shell, groups: [dba], namespaces: [pay], runAs: {user: terminal}, ways: [Exec, Debug], maxDuration: 10m, approval: {groups: [security]},
     pipedInput: Counted}
`

// The person works through the first hub member, and the second person through another.
const servingCenter, watchingCenter = "north-1", "north-2"

// terminals has ann, who may only read pods in the cluster, and bob, who approves.
type terminals struct {
	*Fleet
	t        *testing.T
	ann, bob []string
}

func TestS61ATerminalUnderAPolicy(t *testing.T) {
	s := newTerminals(t)
	for _, websockets := range []string{"true", "false"} {
		t.Setenv("KUBECTL_REMOTE_COMMAND_WEBSOCKETS", websockets)
		says(t, must(t)(s.kubectl("exec -c database ledger-db-0 -- cat /etc/passwd")), "root:")
		_, err := s.kubectl("exec -c database ledger-db-0 -- cat /etc/none")
		saysError(t, err, "No such file", "exit code 1")
		name := s.watchAndEnd()
		s.verified(name)
	}
	t.Setenv("KUBECTL_REMOTE_COMMAND_WEBSOCKETS", "true")
	s.otherWaysAreClosed()
	s.debugs()
	s.followWatchCommands()

	name, screen, typed := s.shell()
	fmt.Fprintln(typed, "echo last $((6*7))")
	s.reads(screen, "last 42")
	s.inject(t, fault.Fault{Kind: fault.Kill, Process: "hub", Center: servingCenter})
	s.bobSees("terminal play "+name, "is on hub member hub-"+servingCenter+", which is unavailable")
	s.inject(t, fault.Fault{Kind: fault.PowerOn, Center: servingCenter})
	s.bobSees("terminal list --all", name+" +Ended .* was interrupted")
	must(t)(s.Tripodctl(t.Context(), "hub", "encryption", "rotate"))
	s.bobSees("terminal play -o text "+name, "last 42")
}

func newTerminals(t *testing.T) terminals {
	f := fleet(t)
	hub, south := desk{t: t, fleet: f, flags: "--context hub "}, desk{t: t, fleet: f, flags: "--context south-1 -n pay "}
	t.Cleanup(func() {
		drop(t, f, "hub", "terminalpolicy/bank", "clusterrole/dba", "clusterrolebinding/dba", "clusterrolebinding/security")
		drop(t, f, "south-1", "-n", "pay", "rolebinding/dba", "rolebinding/terminal")
	})
	hub.create(`{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: dba},
rules: [{apiGroups: [tripod.dev], resources: [clusters/proxy], verbs: [get, create, patch]}]}` + "\n")
	hub.do("create clusterrolebinding dba --clusterrole dba --group dba")
	hub.do("create clusterrolebinding security --clusterrole tripod:approver --group security")
	south.do("create rolebinding dba --clusterrole view --group dba")
	south.do("create rolebinding terminal --clusterrole cluster-admin --user terminal")
	s := terminals{Fleet: f, t: t,
		ann: []string{"--kubeconfig", f.personOf(t, "dba", "ann"), "--server", "https://" + f.address(servingCenter) + ":6443/clusters/south-1", "-n", "pay"},
		bob: []string{"--kubeconfig", f.personOf(t, "security", "bob"), "--hub", f.address(watchingCenter)},
	}
	_, err := s.kubectl("exec -c database ledger-db-0 -- cat /etc/passwd")
	saysError(t, err, "pods/exec")
	hub.create(terminalPolicy)
	return s
}

func (s terminals) kubectl(command string) (string, error) {
	return s.Kubectl(s.t.Context(), nil, append(s.ann, strings.Fields(command)...)...)
}

func (s terminals) asBob(command string) (string, error) {
	return s.Tripodctl(s.t.Context(), append(s.bob, strings.Fields(command)...)...)
}

func (s terminals) bobSees(command, pattern string) {
	s.t.Helper()
	if err := s.awaitEvery(s.t.Context(), time.Second, time.Minute, command+" shows "+pattern, func(context.Context) (string, error) {
		out, err := s.asBob(command)
		if err != nil {
			out += err.Error()
		}
		if !regexp.MustCompile(pattern).MatchString(out) {
			return "it shows\n" + out, nil
		}
		s.t.Logf("tripodctl %s\n%s", command, out)
		return "", nil
	}); err != nil {
		s.t.Fatal(err)
	}
}

// approved has ann refused, bob approve, and ann try again.
func (s terminals) approved(command string) (name string, screen *bufio.Scanner, typed *os.File) {
	s.t.Helper()
	_, err := s.kubectl(command)
	saysError(s.t, err, "requires approval by a second user")
	name = regexp.MustCompile(`t-[a-z2-7]{10}`).FindString(fmt.Sprint(err))
	says(s.t, s.follows(s.t, "terminal", "Approve a session", s.exampleSession(name)...), name)
	input, typed, err := os.Pipe()
	if err != nil {
		s.t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(s.t.Context(), 2*time.Minute)
	screen, end := s.start(ctx, s.t, input, "kubernode", append(append([]string{"kubectl"}, s.ann...), strings.Fields(command)...)...)
	s.t.Cleanup(func() { cancel(); end(); input.Close(); typed.Close() })
	return name, screen, typed
}

func (s terminals) shell() (name string, screen *bufio.Scanner, typed *os.File) {
	return s.approved("exec -i -c database ledger-db-0 -- sh")
}

func (s terminals) reads(screen *bufio.Scanner, text string) {
	s.t.Helper()
	var shown []string
	for screen.Scan() {
		if shown = append(shown, screen.Text()); strings.Contains(screen.Text(), text) {
			return
		}
	}
	s.t.Fatalf("want %q, got %q", text, shown)
}

func (s terminals) watchAndEnd() string {
	name, screen, typed := s.shell()
	fmt.Fprintln(typed, "password=unseen-canary; echo first ${#password}")
	s.reads(screen, "first 13")
	ctx, cancel := context.WithTimeout(s.t.Context(), 2*time.Minute)
	defer cancel()
	watched, end := s.start(ctx, s.t, nil, "tripodctl", append(s.bob, "terminal", "watch", name)...)
	defer end()
	s.reads(watched, "first 13")
	fmt.Fprintln(typed, "echo second $((6*7))")
	s.reads(watched, "second 42")
	must(s.t)(s.asBob("terminal end --reason enough " + name))
	s.reads(screen, "ended by security:bob: enough")
	s.reads(watched, "end: ended by security:bob")
	return name
}

// verified compares a recording with the serving member's audit log, and looks for plain text on its disk.
func (s terminals) verified(name string) {
	t := s.t
	folder := t.TempDir()
	save := func(name, text string) string {
		if err := os.WriteFile(filepath.Join(folder, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return filepath.Join(folder, name)
	}
	cast, heads := must(t)(s.asBob("terminal play -o cast "+name)), save("heads", must(t)(s.asBob("audit heads")))
	verify := func(recording string) (string, error) {
		log := s.inside(t.Context(), t, servingCenter, "cat "+hubFolder+"/data/apiserver/audit/audit.log")
		return s.asBob(fmt.Sprint("terminal verify --heads ", heads, " --recording ", save("cast", recording), " ", name,
			" ", save("audit.log", log[:strings.LastIndex(log, "\n")+1])))
	}
	if err := s.awaitEvery(t.Context(), 3*time.Second, time.Minute, "the recording is signed", func(context.Context) (string, error) {
		out, err := verify(cast)
		if strings.Contains(out, "verified: all") {
			return "", nil
		}
		return "it says " + out, err
	}); err != nil {
		t.Fatal(err)
	}
	says(t, must(t)(verify(strings.Replace(cast, "second 42", "second 43", 1))), "verification FAILED")
	plain := s.inside(t.Context(), t, servingCenter, "cd "+hubFolder+"/data; find terminals -perm /077; grep -rl -e unseen-canary -e 'second 42' . || true")
	if strings.TrimSpace(plain) != "" || strings.Contains(cast, "unseen-canary") {
		t.Errorf("files that others may read, or with plain text: %s; the recording:\n%s", plain, cast)
	}
}

func (s terminals) otherWaysAreClosed() {
	for command, refusal := range map[string]string{
		"attach -c database ledger-db-0": "does not allow the access method Attach",
		"port-forward ledger-db-0 :5432": "does not allow the access method Tunnel",
		"get --raw /api/v1/nodes/south-1/proxy/exec/pay/ledger-db-0/database?command=id": "nodes/proxy you may only read",
	} {
		_, err := s.kubectl(command)
		saysError(s.t, err, refusal)
	}
	_, err := s.Kubectl(s.t.Context(), nil, "--context", "south-1", "-n", "pay", "exec", "-c", "database", "ledger-db-0", "--", "id")
	saysError(s.t, err, "no rule matches this user")
	must(s.t)(s.Kubectl(s.t.Context(), nil, "--context", "north-2", "-n", "pay", "exec", "-c", "database", "ledger-db-0", "--", "id"))
}

// debugs uses a pod of its own, because an ephemeral container stays.
func (s terminals) debugs() {
	south := desk{t: s.t, fleet: s.Fleet, flags: "--context south-1 -n pay "}
	s.t.Cleanup(func() { drop(s.t, s.Fleet, "south-1", "-n", "pay", "pod/shellless") })
	image := south.do(`get pod ledger-db-0 -o jsonpath={.spec.containers[?(@.name=="database")].image}`)
	south.do("run shellless --image tripod.dev/pause:dev --image-pull-policy IfNotPresent")
	south.do("wait pod/shellless --for condition=Ready --timeout 90s")
	_, screen, typed := s.approved("debug shellless -i --quiet --image " + image + " --image-pull-policy IfNotPresent -- sh")
	fmt.Fprintln(typed, "echo debugged $((6*7))")
	s.reads(screen, "debugged 42")
	s.bobSees("terminal list", `Running .*shellless/debugger-\w+ +debug -i \S+ +security:bob`)
}

// exampleSession returns the substitutions with which bob runs the manual's commands for a session.
func (s terminals) exampleSession(name string) []string {
	return []string{"t-x7k2m9qdab", name, "tripodctl", "tripodctl " + strings.Join(s.bob, " ")}
}

// followWatchCommands runs the manual's watch command in the background, because it returns only when the session ends.
func (s terminals) followWatchCommands() {
	name, screen, typed := s.shell()
	fmt.Fprintln(typed, "echo watched $((6*7))")
	s.reads(screen, "watched 42")
	watch, others, _ := strings.Cut(manual.Commands(s.t, "terminal", "Watch, end or replay a session")[0], "\n")
	says(s.t, s.runExample(s.t, "{ "+watch+"\n} &\n"+others+"wait $!", s.exampleSession(name)...), "watched 42", "wrong database")
}
