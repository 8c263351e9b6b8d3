// Command argocd reads one object as JSON and prints its health by the rules of Argo CD:
// Healthy, Progressing or Degraded, and the reason.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"os"

	"github.com/argoproj/argo-cd/gitops-engine/pkg/health"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

func main() {
	object := &unstructured.Unstructured{}
	if err := json.NewDecoder(os.Stdin).Decode(object); err != nil {
		log.Fatal(err)
	}
	result, err := health.GetResourceHealth(object, nil)
	if err != nil {
		log.Fatal(err)
	}
	if result == nil {
		result = &health.HealthStatus{Status: health.HealthStatusHealthy, Message: "Argo CD has no rule for the kind"}
	}
	fmt.Println(result.Status, result.Message)
}
