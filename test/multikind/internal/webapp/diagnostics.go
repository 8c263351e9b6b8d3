package webapp

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"tripod.dev/tripod/test/multikind/lab"
)

// Diagnostics writes the orders, workloads, routes and recent logs of the application's namespace to a file, which
// outlives the lab. It returns a summary with the file's path. It also works after ctx has ended.
func (a *App) Diagnostics(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 20*time.Second)
	defer cancel()
	kubectl := func(kubeContext string, commands ...string) (text string) {
		for _, command := range commands {
			out, err := a.Env.fleet.Kubectl(ctx, nil, strings.Fields("--context "+kubeContext+" -n "+a.Namespace+" "+command)...)
			if text += fmt.Sprintf("### %s: %s\n%s", kubeContext, command, out); err != nil {
				text += err.Error() + "\n"
			}
		}
		return text
	}
	summaries, details := make([]string, 1+len(a.Clusters)), make([]string, 1+len(a.Clusters))
	var collecting sync.WaitGroup
	for i, cluster := range a.Clusters {
		collecting.Go(func() {
			direct := lab.DirectContext(cluster)
			summaries[1+i] = kubectl(direct, "get pods,replicasets,endpointslices --show-labels")
			details[1+i] = kubectl(direct, "get "+a.Kind+",deployments,statefulsets,services,jobs,pods -o yaml", "get httproutes,traefikservices -o yaml", "get events",
				"-n tripod-system logs deployment/tripod-agent --all-pods --tail 200", "-n edge logs deployment/traefik --tail 40",
				"logs --selector app!="+a.Name+" --prefix --all-containers --tail 20")
			if a.Kind == "Rollout" {
				details[1+i] += kubectl(direct, "-n argo-rollouts logs controller --tail 40")
			}
		})
	}
	summaries[0] = kubectl("hub", "get releaseorders,events")
	details[0] = kubectl("hub", "get releaseorders,placements.tripod.dev,globalservices -o yaml")
	collecting.Wait()
	for _, c := range a.Env.lab.Centers() {
		if log, err := os.ReadFile(filepath.Join(a.Env.lab.Folder(c.Name), "logs", "hub.log")); err == nil {
			details = append(details, fmt.Sprintf("### %s: hub.log\n%s", c.Name, log[max(0, len(log)-20_000):]))
		}
	}
	summary, detail := strings.Join(summaries, ""), strings.Join(details, "")
	path := filepath.Join(os.TempDir(), "tripod-"+a.Namespace+"-"+a.Name+".txt")
	if err := os.WriteFile(path, []byte(summary+detail), 0o644); err != nil {
		return summary + detail
	}
	return summary + "The objects, routes and logs are in " + path
}
