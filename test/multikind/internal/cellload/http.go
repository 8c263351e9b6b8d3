package cellload

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"

	"tripod.dev/tripod/deploy/cells"
)

// OverHTTP returns a Sender that calls the ledger's API. The function address chooses the IP:PORT for each attempt.
func OverHTTP(address func(Transfer) string) Sender {
	transport := &http.Transport{MaxIdleConnsPerHost: 64, IdleConnTimeout: 10 * time.Second}
	return func(ctx context.Context, t Transfer) (string, error) {
		url := fmt.Sprintf("http://%s/accounts/%d/transfers?id=%s&to=%d&amount=%d", address(t), t.From, t.ID, t.To, t.Amount)
		request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, nil)
		if err != nil {
			return "", err
		}
		request.Host = cells.Host
		response, err := transport.RoundTrip(request)
		if err != nil {
			return "", err
		}
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		if err != nil {
			return "", err
		}
		if response.StatusCode != http.StatusOK {
			return "", fmt.Errorf("%s responded with %s: %s", request.URL.Host, response.Status, bytes.TrimSpace(body))
		}
		var answer struct{ Node string }
		err = json.Unmarshal(body, &answer)
		return answer.Node, err
	}
}
