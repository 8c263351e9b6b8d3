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
	transport := newTransport()
	return func(ctx context.Context, t Transfer) (string, error) {
		url := fmt.Sprintf("http://%s/accounts/%d/transfers?id=%s&to=%d&amount=%d", address(t), t.From, t.ID, t.To, t.Amount)
		answer, err := call(ctx, transport, http.MethodPost, url)
		return answer.Node, err
	}
}

// ReadOverHTTP returns a Reader that calls the ledger's API at an IP:PORT.
func ReadOverHTTP(address string) Reader {
	transport := newTransport()
	return func(ctx context.Context, account int64) (int64, string, error) {
		answer, err := call(ctx, transport, http.MethodGet, fmt.Sprintf("http://%s/accounts/%d", address, account))
		return answer.Balance, answer.Node, err
	}
}

func newTransport() *http.Transport {
	return &http.Transport{MaxIdleConnsPerHost: 64, IdleConnTimeout: 10 * time.Second}
}

// apiResponse has the fields of the API's responses that the clients use.
type apiResponse struct {
	Node    string
	Balance int64
}

func call(ctx context.Context, transport *http.Transport, method, url string) (answer apiResponse, _ error) {
	request, err := http.NewRequestWithContext(ctx, method, url, nil)
	if err != nil {
		return answer, err
	}
	request.Host = cells.Host
	response, err := transport.RoundTrip(request)
	if err != nil {
		return answer, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return answer, err
	}
	if response.StatusCode != http.StatusOK {
		return answer, fmt.Errorf("%s responded with %s: %s", request.URL.Host, response.Status, bytes.TrimSpace(body))
	}
	err = json.Unmarshal(body, &answer)
	return answer, err
}
