package catalog

import (
	"context"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"
)

// lateFeed opens a feed when it is read: the store does not run when a Catalog is made.
type lateFeed struct{ *cache.ListWatch }

func newLateFeed(open func() (cache.ListerWatcher, error)) lateFeed {
	return lateFeed{&cache.ListWatch{
		ListWithContextFunc: func(ctx context.Context, options metav1.ListOptions) (runtime.Object, error) {
			feed, err := open()
			if err != nil {
				return nil, err
			}
			return cache.ToListerWithContext(feed).ListWithContext(ctx, options)
		},
		WatchFuncWithContext: func(ctx context.Context, options metav1.ListOptions) (watch.Interface, error) {
			feed, err := open()
			if err != nil {
				return nil, err
			}
			return cache.ToWatcherWithContext(feed).WatchWithContext(ctx, options)
		},
	}}
}

// IsWatchListSemanticsUnSupported has a reflector list and then watch.
func (lateFeed) IsWatchListSemanticsUnSupported() bool { return true }
