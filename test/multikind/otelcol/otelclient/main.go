// Command otelclient calls its arguments. It requests an http:// URL only once, through OpenTelemetry's instrumentation.
// It connects to a tcp:// URL again and again, without telemetry. An argument CLUSTER=URL applies if $NODE is in that cluster.
package main

import (
	"context"
	"log"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"go.opentelemetry.io/contrib/instrumentation/net/http/otelhttp"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	"go.opentelemetry.io/otel/sdk/trace"
)

func main() {
	exporter, err := otlptracegrpc.New(context.Background())
	if err != nil {
		log.Fatal(err)
	}
	otel.SetTracerProvider(trace.NewTracerProvider(trace.WithBatcher(exporter)))
	for _, argument := range os.Args[1:] {
		if cluster, url, _ := strings.Cut(argument, "="); strings.HasPrefix(os.Getenv("NODE"), cluster) {
			go call(url)
		}
	}
	log.Fatal(http.ListenAndServe(":8080", otelhttp.NewHandler(http.NotFoundHandler(), "serve")))
}

func call(url string) {
	if address, found := strings.CutPrefix(url, "tcp://"); found {
		for {
			conn, err := net.Dial("tcp", address)
			if <-time.After(10 * time.Second); err == nil {
				conn.Close()
			}
		}
	}
	client := http.Client{Timeout: 3 * time.Second, Transport: otelhttp.NewTransport(http.DefaultTransport)}
	if response, err := client.Get(url); err == nil {
		response.Body.Close()
	}
}
