// Command xdsclient is the client of istiod in `make test-istio`. It is in a module of its own, so that Tripod
// depends on neither Istio nor Envoy's API.
//
//	xdsclient call TARGET
//	xdsclient fetch ADDRESS NODE TYPE [NAME...]
package main

import (
	"log"
	"os"
)

func main() {
	var err error
	switch args := os.Args[1:]; {
	case len(args) == 2 && args[0] == "call":
		err = call(args[1])
	case len(args) >= 4 && args[0] == "fetch":
		err = fetch(args[1], args[2], args[3], args[4:])
	default:
		log.Fatal("usage: xdsclient call TARGET | xdsclient fetch ADDRESS NODE TYPE [NAME...]")
	}
	if err != nil {
		log.Fatal(err)
	}
}
