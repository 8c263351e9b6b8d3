package postgresql

import (
	"net/url"
	"strings"
	"testing"

	"tripod.dev/tripod/test/exhaustive"
)

func TestAnImportVerifiesItsSourceOnRequest(t *testing.T) {
	exhaustive.Only(t)
	r := newRig(t)
	start := func(address, caFile string) (err error) {
		r.options.From, err = ParseAddress("postgresql://importer@" + address + "/app?sslmode=verify-full&sslrootcert=" + url.QueryEscape(caFile))
		r.must(err)
		return r.start()
	}
	r.fails(start(r.source.Address(), r.target.Path("ca.crt")), "certificate")
	r.fails(start(strings.Replace(r.source.Address(), "127.0.0.1", "localhost", 1), r.source.Path("ca.crt")), "certificate", "localhost")
	r.must(start(r.source.Address(), r.source.Path("ca.crt")))
	r.equal("the subscription verifies", r.query(r.target.SuperuserDSN(), "SELECT (subconninfo LIKE '%verify-full%')::text FROM pg_subscription"), "true")
	r.must(r.cutover())
}
