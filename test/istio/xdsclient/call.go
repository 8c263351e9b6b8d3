package main

import (
	"context"
	"encoding/json"
	"os"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	xdscredentials "google.golang.org/grpc/credentials/xds"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	_ "google.golang.org/grpc/xds" // Registers the scheme xds.
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// batch is a number of identical calls. Headers alternates names and values.
type batch struct {
	Calls   int
	Headers []string
}

// call keeps one channel open, which GRPC_XDS_BOOTSTRAP_CONFIG configures. For each JSON batch on standard input,
// it prints how often it has received each reply or error code.
func call(target string) error {
	credentials, err := xdscredentials.NewClientCredentials(xdscredentials.ClientOptions{FallbackCreds: insecure.NewCredentials()})
	if err != nil {
		return err
	}
	channel, err := grpc.NewClient(target, grpc.WithTransportCredentials(credentials), grpc.WithNoProxy())
	if err != nil {
		return err
	}
	defer channel.Close()
	for input := json.NewDecoder(os.Stdin); input.More(); {
		var b batch
		if err := input.Decode(&b); err != nil {
			return err
		}
		if err := json.NewEncoder(os.Stdout).Encode(b.send(channel)); err != nil {
			return err
		}
	}
	return nil
}

func (b batch) send(channel *grpc.ClientConn) map[string]int {
	ctx, cancel := context.WithTimeout(metadata.AppendToOutgoingContext(context.Background(), b.Headers...), 30*time.Second)
	defer cancel()
	counts := map[string]int{}
	for range b.Calls {
		var reply wrapperspb.StringValue
		if err := channel.Invoke(ctx, "/test.Ledger/Cluster", &wrapperspb.StringValue{}, &reply); err != nil {
			reply.Value = status.Code(err).String()
		}
		counts[reply.Value]++
	}
	return counts
}
