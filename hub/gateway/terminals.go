package gateway

import (
	"net/http"

	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/endpoints/request"
)

// Terminals answers a request itself, or calls pass once. r has the URL that the cluster will
// read as info. hub/terminal has the one that the hub uses.
type Terminals func(w http.ResponseWriter, r *http.Request, cluster string, info *request.RequestInfo, pass Pass)

// Pass sends r on, and returns when it is over. as replaces the person unless it is nil. answered,
// unless nil, may replace the body of the cluster's answer, or refuse it.
type Pass = func(r *http.Request, as user.Info, answered func(*http.Response) error)

// passGuarded lets Terminals see a request of either route, to a cluster or to an application.
func (g *Routes) passGuarded(w http.ResponseWriter, r *http.Request, reading *reading, p *passage) {
	info, err := reading.innerInfo(r, g.inner)
	if err != nil {
		info = &request.RequestInfo{} // the cluster cannot read it either
	}
	g.config.Terminals(w, withURL(r, p.route.inner), p.route.cluster, info, func(r *http.Request, as user.Info, answered func(*http.Response) error) {
		if p.route.inner, p.answered = r.URL, answered; as != nil {
			p.person = as
		}
		g.pass(w, r, reading, p)
	})
}
