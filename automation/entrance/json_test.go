package entrance

import (
	"fmt"
	"strings"
	"testing"

	gateway "github.com/grpc-ecosystem/grpc-gateway/v2/runtime"

	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

func TestRequestJSONIgnoresLetterCaseAndExplainsWrongValues(t *testing.T) {
	for body, want := range map[string]string{
		`{"action": "SWITCHOVER"}`:                         "SWITCHOVER <nil>",
		`{"action": "Switchover", "pause_limit": "30s"}`:   "SWITCHOVER <nil>",
		`{"action": "switchover", "validateOnly": "nope"}`: "invalid value",
		`{"action": "swichover"}`:                          "use one of SWITCHOVER, FAILOVER",
		`{"pauseLimit": 30}`:                               `such as "30s"`,
		`{"acton": "DRILL"}`:                               `there is no field "acton"`,
		`[]`:                                               "syntax error",
	} {
		var request hubv1.StartRunRequest
		err := requestJSON{&gateway.JSONPb{}}.NewDecoder(strings.NewReader(body)).Decode(&request)
		if got := fmt.Sprint(request.GetAction(), " ", err); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", body, got, want)
		}
	}
}
