package catalog

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"
)

// lateFeed opens a feed when it is read: the store does not run when a Catalog is made.
type lateFeed func() (cache.ListerWatcher, error)

// List implements cache.ListerWatcher.
func (f lateFeed) List(options metav1.ListOptions) (runtime.Object, error) {
	feed, err := f()
	if err != nil {
		return nil, err
	}
	return feed.List(options)
}

// Watch implements cache.ListerWatcher.
func (f lateFeed) Watch(options metav1.ListOptions) (watch.Interface, error) {
	feed, err := f()
	if err != nil {
		return nil, err
	}
	return feed.Watch(options)
}

// IsWatchListSemanticsUnSupported has a reflector list and then watch.
func (lateFeed) IsWatchListSemanticsUnSupported() bool { return true }
