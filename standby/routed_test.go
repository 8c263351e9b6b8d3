package standby

import "testing"

func TestObjectsOfAProtectedDatabase(t *testing.T) {
	run(t, map[string]func(*fleet){
		"routed Services are not copied": func(f *fleet) {
			f.put("a", "Service db", "metadata: {labels: {app: shop, tripod.dev/global-service: db}}, spec: {type: NodePort}")
			f.put("a", "Service db-read", "metadata: {labels: {app: shop, tripod.dev/traffic-driver: Service}}, spec: {type: ClusterIP}")
			f.settle()
			f.has("b", "Service db", "spec", "null")
			f.has("b", "Service db-read", "spec", "null")
		},
		"a Secret that the takeover has placed is no conflict": func(f *fleet) {
			f.put("a", "Secret auth", "type: original")
			f.put("b", "Secret auth", "metadata: {labels: {tripod.dev/managed-by: tripod}, annotations: {tripod.dev/created-by: protect}}, type: placed")
			f.settle()
			f.says(checkObjects, "Passed")
			f.has("b", "Secret auth", "type", "placed")
		},
	})
}
