// Package consoledoor is what a hub member and `tripodctl console` agree on (docs/console.md).
package consoledoor

const (
	// Root is the console's page. Everything below it is answered without a login.
	Root = "/console/"
	// Path answers GET with Doors.
	Path = Root + "doors"
)

// Doors are the ways from a browser to the hub's members.
type Doors struct {
	// Prefixes go in front of a route of the hub, one for each member.
	Prefixes []string `json:"prefixes"`
	// Kubeconfig is true when the doors add the person's login themselves.
	Kubeconfig bool `json:"kubeconfig"`
}
