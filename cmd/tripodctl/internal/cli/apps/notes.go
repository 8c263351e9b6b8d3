package apps

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// maxAlike is the number of applications that are described in an outage for each cause, and among those that still serve.
const maxAlike = 3

// printNotes describes the applications' problems. In an outage, the causes come first, and the rest is folded unless all is set.
func printNotes(out io.Writer, apps []v1alpha1.Application, all bool) {
	var outages, others []string
	alike, folded := map[string]int{}, 0
	for i := range apps {
		a := &apps[i]
		findings, cause := findingsOf(a), outageCause(a)
		if cause == nil {
			if len(findings) > 0 {
				others = append(others, strings.Join(findings, ""))
			}
			continue
		}
		if alike[cause.Reason]++; alike[cause.Reason] > maxAlike && !all {
			folded += len(findings)
			continue
		}
		lead := describeOutage(a, *cause)
		consequences := slices.DeleteFunc(findings, func(f string) bool { return repeats(lead, f) })
		if !all {
			folded, consequences = folded+len(consequences), nil
		}
		outages = append(outages, lead+strings.Join(consequences, ""))
	}
	if len(outages) > 0 && len(others) > maxAlike && !all {
		folded, others = folded+strings.Count(strings.Join(others, ""), "\n"), nil
	}
	fmt.Fprint(out, strings.Join(slices.Concat(outages, others), ""))
	if folded > 0 {
		fmt.Fprintf(out, "consequences and other findings that are not shown: %d. Add --all to list them\n", folded)
	}
}

// outageCause returns the problem that keeps clients out, or may do so, or nil. The hub lists a cause before its consequences.
func outageCause(a *v1alpha1.Application) *v1alpha1.HealthProblem {
	health := a.CurrentHealth()
	mayBeDown := health.State == v1alpha1.HealthUnknown &&
		meta.IsStatusConditionPresentAndEqual(a.Status.Conditions, v1alpha1.ConditionAvailable, metav1.ConditionUnknown)
	if len(health.Problems) == 0 || health.State != v1alpha1.HealthUnavailable && !mayBeDown {
		return nil
	}
	return &health.Problems[0]
}

// describeOutage names the cause and the next step.
func describeOutage(a *v1alpha1.Application, cause v1alpha1.HealthProblem) string {
	lead := problemLine(a, cause)
	if cause.Kind == "Dataset" {
		lead += notReadyLine(a) // It says why no failover ends the outage.
	}
	return lead + "  next: " + nextStep(a, cause) + "\n"
}

func nextStep(a *v1alpha1.Application, cause v1alpha1.HealthProblem) string {
	for _, p := range a.CurrentHealth().Problems {
		if p.Kind == "RecoveryRun" && p.Reason == "RunWaits" {
			return "tripodctl run " + p.Name + "   # the run waits for an operator"
		} else if p.Kind == "RecoveryRun" {
			return "tripodctl run " + p.Name + " -w   # the run is moving the application"
		}
	}
	switch cause.Kind {
	case "Dataset":
		return fmt.Sprintf("tripodctl preflight %s/%s   # shows which cluster could take over", a.Namespace, a.Name)
	case "Placement":
		return fmt.Sprintf("tripodctl explain placement %s/%s", a.Namespace, cause.Name)
	case "GlobalService":
		return fmt.Sprintf("tripodctl traffic %s/%s", a.Namespace, cause.Name)
	}
	return fmt.Sprintf("kubectl --context fleet -n %s get pods", a.Namespace)
}

// findingsOf returns a line for each false condition and each problem that no earlier line has.
func findingsOf(a *v1alpha1.Application) (lines []string) {
	add := func(line string) {
		if line != "" && !repeats(strings.Join(lines, ""), line) {
			lines = append(lines, line)
		}
	}
	for _, kind := range []string{v1alpha1.ConditionAvailable, v1alpha1.ConditionUpToDate, v1alpha1.ConditionProtected} {
		if c := meta.FindStatusCondition(a.Status.Conditions, kind); c != nil && c.Status == metav1.ConditionFalse {
			add(line(a, "is not "+kind, c.Message))
			break
		}
	}
	if c := meta.FindStatusCondition(a.Status.Conditions, v1alpha1.ConditionObjectivesMet); c != nil && c.Status == metav1.ConditionFalse {
		add(line(a, "has the condition ObjectivesMet=False", c.Message))
	}
	if notReady := notReadyLine(a); notReady != "" {
		lines = append(lines, notReady)
	}
	for _, p := range a.CurrentHealth().Problems {
		add(problemLine(a, p))
	}
	if c := meta.FindStatusCondition(a.Status.Conditions, v1alpha1.ConditionSurvivesHubOutage); c != nil && c.Status != metav1.ConditionTrue {
		add(fmt.Sprintf("%s/%s: %s\n", a.Namespace, a.Name, c.Message))
	}
	return lines
}

// repeats is true if text already has the message of a line.
func repeats(text, line string) bool {
	_, message, _ := strings.Cut(strings.TrimSuffix(line, "\n"), ": ")
	return strings.Contains(text, message)
}

func notReadyLine(a *v1alpha1.Application) string {
	if ready := meta.FindStatusCondition(a.Status.Conditions, v1alpha1.ConditionReady); ready != nil && ready.Status != metav1.ConditionTrue {
		return line(a, "is not Ready", ready.Message)
	}
	return ""
}

func problemLine(a *v1alpha1.Application, p v1alpha1.HealthProblem) string {
	return line(a, "is "+string(p.State), output.OneLine(p.Message))
}

func line(a *v1alpha1.Application, predicate, message string) string {
	return fmt.Sprintf("application %s/%s %s: %s\n", a.Namespace, a.Name, predicate, message)
}
