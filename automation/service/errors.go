package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"google.golang.org/genproto/googleapis/rpc/code"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/protoadapt"
	"google.golang.org/protobuf/types/known/durationpb"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// failure is an error with a cause that a program can act on (aip.dev/193).
type failure struct {
	error
	code codes.Code
	// reason is the name of the code if empty.
	reason string
	// run is in the way; field of the request is wrong.
	run, field string
}

// Failure is an error of the API. An empty reason stands for the name of the code.
func Failure(code codes.Code, reason, format string, args ...any) error {
	return &failure{error: fmt.Errorf(format, args...), code: code, reason: reason}
}

func invalid(field, format string, args ...any) error {
	return &failure{error: fmt.Errorf(format, args...), code: codes.InvalidArgument, field: field}
}

func (f *failure) Unwrap() error { return f.error }

// GRPCStatus is what the caller receives.
func (f *failure) GRPCStatus() *status.Status {
	info := &errdetails.ErrorInfo{Domain: hubv1.ErrorDomain, Reason: cmp.Or(f.reason, code.Code(f.code).String())}
	// The message travels in a header, twice.
	details, message := []protoadapt.MessageV1{info}, strings.ToValidUTF8(fmt.Sprintf("%.2000s", f.Error()), "?")
	if f.run != "" {
		info.Metadata = map[string]string{"run": named(runs, f.run)}
	}
	if f.field != "" {
		details = append(details, &errdetails.BadRequest{FieldViolations: []*errdetails.BadRequest_FieldViolation{{Field: f.field}}})
	}
	if f.code == codes.Unavailable || f.code == codes.ResourceExhausted {
		details = append(details, &errdetails.RetryInfo{RetryDelay: durationpb.New(time.Second)})
	}
	bare := status.New(f.code, message)
	detailed, _ := bare.WithDetails(details...)
	return cmp.Or(detailed, bare)
}

// conflicts are the causes in the hub's answers 409.
var conflicts = map[metav1.CauseType]failure{
	v1alpha1.ReasonSameOrder:  {code: codes.AlreadyExists, reason: hubv1.ReasonSameOrder},
	v1alpha1.ReasonOtherRun:   {code: codes.FailedPrecondition, reason: hubv1.ReasonOtherRun},
	v1alpha1.CauseWordRefused: {code: codes.FailedPrecondition, reason: hubv1.ReasonWordRefused},
}

var codesOfHTTP = map[int32]codes.Code{
	http.StatusBadRequest: codes.InvalidArgument, http.StatusUnprocessableEntity: codes.InvalidArgument,
	http.StatusUnauthorized: codes.Unauthenticated, http.StatusForbidden: codes.PermissionDenied, http.StatusNotFound: codes.NotFound,
	http.StatusConflict: codes.Aborted, http.StatusGone: codes.Aborted, http.StatusTooManyRequests: codes.ResourceExhausted,
}

// withCause turns an error of the Kubernetes API into one of this API.
func withCause(err error) error {
	var known *failure
	var answer apierrors.APIStatus
	var transport *url.Error
	f := failure{error: err, code: codes.Internal}
	switch {
	case err == nil:
		return nil
	case errors.As(err, &known):
		f = *known
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		f.code = status.FromContextError(err).Code()
	case errors.As(err, &answer):
		f.code = cmp.Or(codesOfHTTP[answer.Status().Code], codes.Unavailable)
		for kind, conflict := range conflicts {
			if cause, is := apierrors.StatusCause(err, kind); is {
				f.code, f.reason, f.run = conflict.code, conflict.reason, cause.Message
			}
		}
	case errors.As(err, &transport):
		f.code = codes.Unavailable
	}
	f.error = err
	return &f
}

// ofWrite marks the error of a write that may have been made all the same.
func ofWrite(err error) error {
	if c := status.Code(withCause(err)); (c == codes.Unavailable || c == codes.DeadlineExceeded) && !apierrors.IsServiceUnavailable(err) {
		return &failure{error: err, code: c, reason: hubv1.ReasonOutcomeUnknown}
	}
	return err
}
