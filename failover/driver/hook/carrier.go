package hook

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"tripod.dev/tripod/hub/api/textfile"
)

const (
	// answerLimit bounds an answer, and complaintLimit what of a failure's text is passed on.
	answerLimit    = 1 << 20
	complaintLimit = 512
)

// The failures that are final. All others are asked again by the hub.
var (
	finalStatus = map[int]codes.Code{http.StatusConflict: codes.Aborted, http.StatusPreconditionFailed: codes.FailedPrecondition}
	finalExit   = map[int]codes.Code{3: codes.Aborted, 4: codes.FailedPrecondition}
)

// carrier takes one call of tripod.driver.v1 to a hook as JSON, and brings the answer.
type carrier func(ctx context.Context, method string, request []byte) (answer []byte, err error)

// Invoke implements grpc.ClientConnInterface.
func (carry carrier) Invoke(ctx context.Context, method string, request, answer any, _ ...grpc.CallOption) error {
	in, _ := request.(proto.Message)
	out, _ := answer.(proto.Message)
	text, err := protojson.Marshal(in)
	if err != nil {
		return err
	}
	method = path.Base(method)
	if text, err = carry(ctx, method, text); err != nil {
		return err
	}
	if len(text) > answerLimit {
		return fmt.Errorf("the hook's response to the %s call is longer than %d bytes", method, answerLimit)
	}
	if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(textfile.Plain(text), out); err != nil {
		return fmt.Errorf("the hook's response to the %s call is not a valid %s message in JSON: %w", method, proto.MessageName(out), err)
	}
	return nil
}

// NewStream implements grpc.ClientConnInterface.
func (carrier) NewStream(context.Context, *grpc.StreamDesc, string, ...grpc.CallOption) (grpc.ClientStream, error) {
	return nil, status.Error(codes.Unimplemented, "hooks do not support streaming calls")
}

// failure is an error that is final if code is not zero.
func failure(code codes.Code, method, how string, complaint []byte) error {
	if code == codes.OK {
		code = codes.Unknown
	}
	complaint = bytes.TrimSpace(complaint[:min(len(complaint), complaintLimit)])
	return status.Errorf(code, "the hook's call %s failed with %s: %s", method, how, bytes.ToValidUTF8(complaint, nil))
}

// poster follows no redirect and uses no proxy: a call goes where it was declared to go.
func (d Declared) poster() (carrier, error) {
	secure := &tls.Config{MinVersion: tls.VersionTLS12}
	if d.CAFile != "" {
		authorities, err := textfile.Read(d.CAFile)
		if secure.RootCAs = x509.NewCertPool(); err != nil || !secure.RootCAs.AppendCertsFromPEM(authorities) {
			return nil, errors.Join(fmt.Errorf("caFile %s contains no PEM certificate", d.CAFile), err)
		}
	}
	client := &http.Client{
		Transport:     &http.Transport{TLSClientConfig: secure, IdleConnTimeout: time.Minute},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	return func(ctx context.Context, method string, request []byte) ([]byte, error) {
		return d.post(ctx, client, method, request)
	}, nil
}

func (d Declared) post(ctx context.Context, client *http.Client, method string, body []byte) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, strings.TrimSuffix(d.URL, "/")+"/"+method, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", "application/json")
	if d.TokenFile != "" {
		token, err := textfile.Read(d.TokenFile)
		if err != nil {
			return nil, fmt.Errorf("cannot read tokenFile: %w", err)
		}
		request.Header.Set("Authorization", "Bearer "+string(bytes.TrimSpace(token)))
	}
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(io.LimitReader(response.Body, answerLimit+1))
	if response.StatusCode != http.StatusOK {
		return nil, failure(finalStatus[response.StatusCode], method, response.Status, answer)
	}
	return answer, err
}

// run gives the command the request on its standard input: nothing that a Dataset says is in its
// arguments. It gets none of the agent's environment but PATH.
func (d Declared) run(ctx context.Context, method string, request []byte) ([]byte, error) {
	command := exec.CommandContext(ctx, d.Command[0], slices.Concat(d.Command[1:], []string{method})...)
	answer, complaint := &bounded{room: answerLimit + 1}, &bounded{room: complaintLimit}
	command.Stdin, command.Stdout, command.Stderr = bytes.NewReader(request), answer, complaint
	command.Env, command.WaitDelay = []string{"PATH=" + os.Getenv("PATH")}, time.Second
	endWithChildren(command)
	err := command.Run()
	if exit := (*exec.ExitError)(nil); errors.As(err, &exit) {
		return nil, failure(finalExit[exit.ExitCode()], method, exit.String(), complaint.kept)
	}
	return answer.kept, err
}

// bounded keeps the beginning of what is written to it.
type bounded struct {
	room int
	kept []byte
}

// Write implements io.Writer.
func (b *bounded) Write(p []byte) (int, error) {
	b.kept = append(b.kept, p[:min(len(p), b.room-len(b.kept))]...)
	return len(p), nil
}
