package promquery

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func query(t *testing.T, status int, body string) error {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet || r.URL.Path != "/api/v1/namespaces/pay/services/prom:9090/proxy/api/v1/query" || r.FormValue("query") != "1+1" {
			t.Errorf("the request is %s %s", r.Method, r.URL)
		}
		w.Header().Set("Location", "/api/v1/secrets")
		w.WriteHeader(status)
		fmt.Fprint(w, body)
	}))
	defer server.Close()
	_, _, err := Server{server.URL, server.Client().Transport, "pay", "prom", 9090, 200}.Query(t.Context(), "1+1")
	return err
}

func TestTheResponseOfAnotherServiceIsNeitherQuotedNorFollowed(t *testing.T) {
	const secret = "confidential"
	for _, status := range []int{http.StatusOK, http.StatusFound, http.StatusBadRequest, http.StatusForbidden} {
		for _, body := range []string{`{"status":"error","error":"` + secret + `"}`, `{"data":{"resultType":"` + secret + `"}}`, secret, ""} {
			if err := query(t, status, body); !errors.As(err, new(ResponseError)) || strings.Contains(err.Error(), secret) {
				t.Errorf("the status %d with %q gives the error %v", status, body, err)
			}
		}
	}
}

func TestAResponseHasALimit(t *testing.T) {
	const scalar = `{"status":"success","data":{"resultType":"scalar","result":[1,"2"]}}`
	if err := query(t, http.StatusOK, scalar); err != nil {
		t.Errorf("a scalar gives the error %v", err)
	}
	if err := query(t, http.StatusOK, scalar+strings.Repeat(" ", 200)); !errors.Is(err, ErrTooLarge) {
		t.Errorf("a large response gives the error %v", err)
	}
}
