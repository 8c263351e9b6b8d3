// Package leaks has the options that tests share for finding leaked goroutines.
package leaks

import "go.uber.org/goleak"

// IgnoreClosingHTTP ignores a connection that an HTTP server is closing. If the request's body was not read, net/http
// waits 500 ms first, which is longer than goleak retries.
var IgnoreClosingHTTP = goleak.IgnoreAnyFunction("net/http.(*conn).closeWriteAndWait")

// IgnoreStoppedControllerQueue ignores the queue of a stopped controller. In controller-runtime 0.24, that queue blocks forever
// if it hands an item to a worker that the shutdown has just ended.
var IgnoreStoppedControllerQueue = goleak.IgnoreAnyFunction(
	"sigs.k8s.io/controller-runtime/pkg/controller/priorityqueue.(*priorityqueue[...]).handleReadyItems")
