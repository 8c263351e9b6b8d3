package terminal

import (
	"strings"
	"testing"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestNoShellGetsRoundTheListOfPrograms(t *testing.T) {
	policies := policyOf(t, `rules:
- name: look
  groups: [sre]
  namespaces: ["pay-*"]
  programs:
  - {command: [cat, "/var/log/*"]}
  - {command: [tail, "*"]}
  - {command: [ls], moreArguments: Allowed}
  - {command: [psql], input: Allowed}
  - {command: [sh, -c, "echo *"], input: Allowed}
  - {command: [/usr/bin/env], moreArguments: Allowed}
  - {command: [/bin/tar, cf, "-", "/data/*"], moreArguments: Allowed}
  - {command: [du, "--exclude-from=*/list"]}
  - {command: [python3.12, "*"]}`)
	// Arguments are separated by commas; -i stands for input.
	for line, want := range map[string]bool{
		"cat,/var/log/db.log": true, "ls,-l,/": true, "-i psql": true, "sh,-c,echo *": true, "/usr/bin/env": true,
		"sh": false, "sh,-c,ls": false, "ls;sh": false, "/tmp/ls": false, "./ls": false, "LS": false,
		"cat,/var/log/..": false, "cat,/var/log/../../etc/shadow": false, "cat,/var/log/a,/etc/shadow": false, "cat": false, "tail,--pid=1": false,
		"/bin/tar,cf,-,/data/a": true, "/bin/tar,cf,-,/data/a,--to-command=sh": false,
		"du,--exclude-from=a/list": true, "du,--exclude-from=../list": false, `cat,/var/log/a\..\..\b`: false,
		"-i ls": false, "psql,-c,\\! sh": false, "-i sh,-c,echo *": false, "sh,-c,echo a; sh": false, "/usr/bin/env,sh": false, "python3.12,x.py": false,
	} {
		command, input := strings.CutPrefix(line, "-i ")
		spec := &v1alpha1.TerminalSessionSpec{User: "ann", Cluster: "north", Namespace: "pay-1", Way: v1alpha1.WayExec,
			Command: strings.Split(command, ","), Input: input}
		if _, err := decide(policies, []string{"sre"}, spec); (err == nil) != want {
			t.Errorf("%s: %v, want it allowed: %t", line, err, want)
		}
	}
}

func TestTheFirstRuleThatFitsGivesTheTerms(t *testing.T) {
	policies := policyOf(t, `{clusters: ["north-*"], rules: [
  {name: quick, users: [ann], pods: ["db-*"], programs: [{command: [ls]}], maxDuration: 1m},
  {name: all, groups: [dba], namespaces: [pay], ways: [Exec, Attach], approval: {}}]}`)
	for _, c := range []struct{ user, group, namespace, pod, program, want string }{
		{"ann", "dba", "pay", "db-0", "ls", "quick 1m0s"},
		{"ann", "dba", "pay", "db-0", "sh", "all 1h0m0s"},
		{"ann", "dev", "pay", "db-0", "sh", "rule quick does not list this command line"},
		{"ann", "dev", "pay", "web-0", "ls", "no rule matches"},
		{"bob", "dba", "web", "db-0", "ls", "no rule matches"},
		{"dba", "ann", "pay", "db-0", "ls", "no rule matches"},
	} {
		spec := &v1alpha1.TerminalSessionSpec{User: c.user, Cluster: "north-1", Namespace: c.namespace, Pod: c.pod,
			Way: v1alpha1.WayExec, Command: []string{c.program}}
		_, err := decide(policies, []string{c.group}, spec)
		got := spec.Rule + " " + spec.MaxDuration.Duration.String()
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}
