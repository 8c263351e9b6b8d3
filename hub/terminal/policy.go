package terminal

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/hub/api/wildcard"
)

// What a rule means that says nothing else.
const (
	defaultDuration = time.Hour
	defaultValidity = 15 * time.Minute
)

func governing(policies []v1alpha1.TerminalPolicy, cluster string) []v1alpha1.TerminalPolicy {
	return slices.DeleteFunc(slices.Clone(policies), func(p v1alpha1.TerminalPolicy) bool { return !wildcard.Admits(p.Spec.Clusters, cluster) })
}

// decide finds the first rule that fits a request of a person in some groups, and writes its terms
// into the request.
func decide(policies []v1alpha1.TerminalPolicy, groups []string, spec *v1alpha1.TerminalSessionSpec) (v1alpha1.TerminalRule, error) {
	var names, near []string
	for _, policy := range governing(policies, spec.Cluster) {
		names = append(names, policy.Name)
		for _, rule := range policy.Spec.Rules {
			if !concerns(rule, groups, spec) {
				continue
			}
			if why := objection(rule, spec); why != "" {
				near = append(near, "rule "+rule.Name+" "+why)
				continue
			}
			setTerms(spec, policy.Name, rule)
			return rule, nil
		}
	}
	if near == nil {
		near = []string{"no rule matches this user, namespace and pod. Ask an administrator to add a rule"}
	}
	return v1alpha1.TerminalRule{}, forbidden("terminal policy %s refuses %s access by user %s to %s in cluster %s, because %s",
		strings.Join(names, ", "), spec.Way, spec.User, path.Join("/", spec.Namespace, spec.Pod)[1:], spec.Cluster, strings.Join(near, "; "))
}

// concerns reports whether a rule is about this person and this place.
func concerns(rule v1alpha1.TerminalRule, groups []string, spec *v1alpha1.TerminalSessionSpec) bool {
	return (slices.Contains(rule.Users, spec.User) || slices.ContainsFunc(groups, func(group string) bool { return slices.Contains(rule.Groups, group) })) &&
		wildcard.Admits(rule.Namespaces, spec.Namespace) && wildcard.Admits(rule.Pods, spec.Pod)
}

// objection is empty if the rule allows what is asked.
func objection(rule v1alpha1.TerminalRule, spec *v1alpha1.TerminalSessionSpec) string {
	// The schema refuses a rule with other ways beside programs; this does not rely on it.
	ways := rule.Ways
	if len(ways) == 0 || len(rule.Programs) > 0 {
		ways = []v1alpha1.TerminalWay{v1alpha1.WayExec}
	}
	switch {
	case !slices.Contains(ways, spec.Way):
		return "does not allow the access method " + string(spec.Way) + " (an administrator can add it to the rule)"
	case spec.Way == v1alpha1.WayDebug && !wildcard.Admits(rule.Images, spec.Image):
		return "allows only the images " + strings.Join(rule.Images, ", ")
	case piped(spec) && rule.PipedInput == v1alpha1.PipedInputDenied:
		return "does not allow piped input (leave out -i, or add -t)"
	case len(rule.Programs) == 0:
		return ""
	}
	why := "does not list this command line as allowed (an administrator can add it to the rule)"
	for _, program := range rule.Programs {
		switch {
		case !fits(program, spec.Command):
		case launchers(spec.Command[0]) && !slices.Equal(program.Command, spec.Command):
			why = "allows " + spec.Command[0] + " only with the exact arguments that the rule lists"
		case optionLaunchers(spec.Command[0]) && len(spec.Command) > len(program.Command):
			why = "allows " + spec.Command[0] + " only with the listed arguments (leave out the extra ones)"
		case spec.Input && (program.Input != v1alpha1.PermissionAllowed || launchers(spec.Command[0])):
			why = "allows this command only without input (leave out -i)"
		default:
			return ""
		}
	}
	return why
}

// The two lists guard against a careless rule; what is not listed in a rule is refused anyway.
var (
	// launchers are well-known programs whose arguments or input are programs.
	launchers = programsNamed(
		`(?:a|ba|da|k|mk|z|c|tc|fi|rba|pw|hu)?sh|powershell|cmd|busybox|toybox|coreutils|env|xargs|find|nohup|nice|ionice|timeout|time|watch|` +
			`stdbuf|setsid|setpriv|setarch|prlimit|numactl|capsh|flock|taskset|chrt|chroot|nsenter|unshare|su|sudo|doas|runuser|gosu|su-exec|tini|dumb-init|run-parts|` +
			`script|expect|screen|tmux|ssh|socat|[ls]trace|gdb|make|[gmn]?awk|sed|ed|ex|n?vim?|view|emacs|nano|less|more|man|` +
			`python|pypy|perl|ruby|irb|node|nodejs|deno|bun|php|lua|luajit|tclsh|jshell|ld-.*|ld\.so`)
	// optionLaunchers are well-known programs that have an option to start any other.
	optionLaunchers = programsNamed(`g?tar|zip|rsync|scp|git|sort|split|install|tcpdump|ip|nc|ncat|wget|openssl|java|psql|mysql|mariadb|sqlite`)
)

func programsNamed(names string) func(program string) bool {
	pattern := regexp.MustCompile(`^(?:` + names + `)[-.0-9]*(?:\.exe)?$`)
	return func(program string) bool {
		return pattern.MatchString(strings.ToLower(program[strings.LastIndexAny(program, `/\`)+1:]))
	}
}

// fits compares argument by argument. No shell stands between the gateway and the program, so
// quotes, semicolons and dollar signs are plain letters.
func fits(program v1alpha1.TerminalProgram, command []string) bool {
	listed := program.Command
	if len(listed) == 0 || len(command) < len(listed) || command[0] != listed[0] ||
		len(command) > len(listed) && program.MoreArguments != v1alpha1.PermissionAllowed {
		return false
	}
	return slices.EqualFunc(listed[1:], command[1:len(listed)], fitsArgument)
}

// fitsArgument keeps a wildcard from becoming an option or leaving its folder, also behind
// "--file=" and on Windows.
func fitsArgument(pattern, argument string) bool {
	if strings.HasPrefix(argument, "-") && !strings.HasPrefix(pattern, "-") {
		return false
	}
	return slices.EqualFunc(strings.Split(pattern, "/"), strings.Split(argument, "/"), func(pattern, segment string) bool {
		return pattern == segment || segment != "" && !strings.Contains(segment, "..") && wildcard.Match(pattern, segment)
	})
}

func setTerms(spec *v1alpha1.TerminalSessionSpec, policy string, rule v1alpha1.TerminalRule) {
	spec.Policy, spec.Rule, spec.As, spec.Approval = policy, rule.Name, "", rule.Approval.DeepCopy()
	if spec.MaxDuration.Duration = defaultDuration; rule.MaxDuration != nil {
		spec.MaxDuration = *rule.MaxDuration
	}
	if spec.PipedInput = ""; piped(spec) {
		spec.PipedInput = cmp.Or(rule.PipedInput, v1alpha1.PipedInputRecorded)
	}
	if rule.RunAs != nil && spec.Way != v1alpha1.WayTunnel {
		spec.As = rule.RunAs.User
	}
	if spec.Approval != nil && spec.Approval.ValidFor == nil {
		spec.Approval.ValidFor = &metav1.Duration{Duration: defaultValidity}
	}
}

// piped is true for input that no terminal echoes, and that the output therefore does not show.
func piped(spec *v1alpha1.TerminalSessionSpec) bool { return spec.Input && !spec.TTY }
