package main

import (
	"context"
	"os"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/encoding/protojson"
	_ "istio.io/istio/pkg/config/xds" // Registers every type that istiod sends.
)

// fetch prints, as JSON, the resources of one type that istiod sends to an Envoy. node is that Envoy's Node as JSON.
func fetch(address, node, resourceType string, names []string) error {
	request := &discoveryv3.DiscoveryRequest{Node: &corev3.Node{}, TypeUrl: "type.googleapis.com/" + resourceType, ResourceNames: names}
	if err := protojson.Unmarshal([]byte(node), request.Node); err != nil {
		return err
	}
	channel, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy())
	if err != nil {
		return err
	}
	defer channel.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	stream, err := discoveryv3.NewAggregatedDiscoveryServiceClient(channel).StreamAggregatedResources(ctx)
	if err != nil {
		return err
	}
	if err := stream.Send(request); err != nil {
		return err
	}
	response, err := stream.Recv()
	if err != nil {
		return err
	}
	encoded, err := protojson.Marshal(response)
	if err != nil {
		return err
	}
	_, err = os.Stdout.Write(encoded)
	return err
}
