package access

import (
	"context"
	"crypto/ecdsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	authenticationv1 "k8s.io/api/authentication/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"tripod.dev/tripod/test/authority"
	"tripod.dev/tripod/test/directory"
	"tripod.dev/tripod/test/multikind/kubeapi"
)

// fleet is a hub with the clusters north-1 and south-1, and the administrator of each.
type fleet struct {
	hub                *running
	members            []*member
	directory          *directory.Directory
	ca                 *authority.Authority
	root, north, south *actor
}

// TestAccess starts one fleet for everything, which takes most of the time.
func TestAccess(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a hub and API servers")
	}
	f := startFleet(t)
	t.Run("the gateway and a direct kubectl agree", f.doorsAgree)
	t.Run("the table holds", f.tableHolds)
	t.Run("a team stays in its clusters", f.teamStaysInItsClusters)
	t.Run("a Dataset takes the right to restart its pods", f.datasetRestartsPods)
	t.Run("a standby application copies what its author could", f.standbyCopiesWhatItsAuthorCould)
	t.Run("a KeySpace creates and keeps its cells", f.keySpaceCreatesCells)
	t.Run("a KeySpace has only its authors' permissions", f.keySpaceCannotEscalate)
	t.Run("a KeySpace protects its slots", f.keySpaceProtectsSlots)
	t.Run("archiving requires permissions, and reaches its replicas", f.archivingReachesItsReplicas)
	t.Run("isolation requires permissions", f.isolationRequiresPermissions)
	t.Run("overrides are judged", f.overridesAreJudged)
	t.Run("revisions grant no permission", f.revisionsGrantNothing)
	t.Run("revisions are checked for new clusters", f.revisionsAreCheckedForNewClusters)
	t.Run("release orders grant no permission", f.releaseOrdersGrantNothing)
	t.Run("an approver needs every released namespace", f.approversNeedEveryNamespace)
	t.Run("a rejected revision stays rejected", f.rejectionsBind)
	t.Run("required approvals bind", f.requiredApprovalsBind)
	t.Run("a namespace must be lent", f.namespaceMustBeLent)
	t.Run("bindings mean what was judged", f.bindingsMeanWhatWasJudged)
	t.Run("a forged revision holds nothing", f.forgedRevision)
	t.Run("what is declared arrives, and no more", f.declaredArrives)
	t.Run("whole clusters take a right of their own", f.wholeClustersTakeARight)
	t.Run("two namespaces share an object of the whole cluster", f.namespacesShare)
	t.Run("a privileged container takes a right", f.privilegedTakesARight)
	t.Run("a host has one namespace", f.hostHasOneNamespace)
	t.Run("accounts have names of their own", f.accountsAreRenamed)
	t.Run("two approvals are two people", f.approvalsArePeople)
	t.Run("steps reach what their author may", f.stepsAreJudged)
	t.Run("commands work for their people", f.commandsWork)
	t.Run("the view's digests are the clusters'", f.digestsAreTheClusters)
	t.Run("a terminal waits for a second person", f.terminalPolicyHolds)
	t.Run("the API knows its caller", f.apiKnowsItsCaller)
	t.Run("the API counts a word once", f.apiCountsWordsOnce)
	t.Run("the API shows the fleet's objects", f.apiShowsObjects)
	t.Run("the API names what is wrong with a request", f.apiNamesMistakes)
	t.Run("nobody does more through the hub", f.nobodyDoesMore)
	t.Run("nobody deploys unapproved code", f.nobodyDeploysUnapprovedCode)
	t.Run("an upgrade stops no team", f.upgradeStopsNobody)
}

func startFleet(t *testing.T) *fleet {
	f := &fleet{directory: directory.New(t)}
	file := authentication(t, f.directory)
	f.hub = startHub(t, file)
	f.members = []*member{joinMember(t, f.hub, "north-1", file), joinMember(t, f.hub, "south-1", file)}
	ca, err := tls.LoadX509KeyPair(filepath.Join(f.hub.Data, "pki", "ca.crt"), filepath.Join(f.hub.Data, "pki", "ca.key"))
	must(t, err)
	f.ca = authority.Of(ca.Leaf, ca.PrivateKey.(*ecdsa.PrivateKey))
	f.root, f.north, f.south = newActor(f.hub.admin), newActor(f.members[0].admin), newActor(f.members[1].admin)
	for _, m := range f.members {
		f.root.awaits(t, "Cluster "+m.name, `"status":"True","type":"Leased"`)
		f.root.through("/fleet").awaits(t, "Namespace ", m.name+`"`)
	}
	f.root.awaits(t, "ClusterRole admin", `"move"`)
	return f
}

// person has a certificate of the hub.
func (f *fleet) person(t *testing.T, name string, groups ...string) *actor {
	pair := f.ca.Issue(t, name, groups...)
	key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	must(t, err)
	config := rest.AnonymousClientConfig(f.hub.admin)
	config.CertData = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: pair.Certificate[0]})
	config.KeyData = pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})
	return newActor(config)
}

// team makes the team of docs/permissions.md under another name, and returns one of its people.
func (f *fleet) team(t *testing.T, name string) *actor {
	t.Helper()
	_, section, _ := strings.Cut(manual(t), "## Teams\n")
	_, example, _ := strings.Cut(section, "```yaml\n")
	example, _, _ = strings.Cut(example, "```")
	f.root.creates(t, strings.Split(strings.ReplaceAll(example, "pay", name), "---\n")...)
	f.root.rightsHold(t)
	return f.person(t, name, "oidc:"+name)
}

// holder has a ClusterRole in the whole hub.
func (f *fleet) holder(t *testing.T, name, role string, groups ...string) *actor {
	t.Helper()
	f.root.creates(t, binding("", name, role, name))
	f.root.rightsHold(t)
	return f.person(t, name, groups...)
}

// account makes a service account of the hub, and acts with its token.
func (f *fleet) account(t *testing.T, namespace, name string) *actor {
	t.Helper()
	f.root.creates(t, manifest("ServiceAccount "+namespace+"/"+name, ""))
	token, err := kubernetes.NewForConfigOrDie(f.hub.admin).CoreV1().ServiceAccounts(namespace).CreateToken(t.Context(),
		name, &authenticationv1.TokenRequest{}, metav1.CreateOptions{})
	must(t, err)
	config := rest.AnonymousClientConfig(f.hub.admin)
	config.BearerToken = token.Status.Token
	account := newActor(config)
	eventually(t, "the token counts", func(ctx context.Context) error { return account.rest.Get().AbsPath("/api").Do(ctx).Error() })
	return account
}

// tripodctl runs the program as a, fails the test on another exit code, and returns all that it printed.
func (a *actor) tripodctl(t *testing.T, code int, arguments string) string {
	t.Helper()
	file, c := filepath.Join(t.TempDir(), "kubeconfig"), a.config
	must(t, clientcmd.WriteToFile(clientcmdapi.Config{
		Clusters:  map[string]*clientcmdapi.Cluster{"hub": {Server: c.Host, CertificateAuthorityData: c.CAData, TLSServerName: c.ServerName}},
		AuthInfos: map[string]*clientcmdapi.AuthInfo{"me": {ClientCertificateData: c.CertData, ClientKeyData: c.KeyData}},
		Contexts:  map[string]*clientcmdapi.Context{"hub": {Cluster: "hub", AuthInfo: "me"}},
	}, file))
	program, err := exec.LookPath(filepath.Join(filepath.Dir(kubeapi.Program(t)), "tripodctl"))
	must(t, err)
	command := exec.CommandContext(t.Context(), program, append([]string{"--kubeconfig", file}, strings.Fields(arguments)...)...)
	out, err := command.CombinedOutput()
	if command.ProcessState.ExitCode() != code {
		t.Fatalf("tripodctl %s: %v, want exit code %d:\n%s", arguments, err, code, out)
	}
	return string(out)
}

func manual(t *testing.T) string {
	text, err := os.ReadFile("../../docs/permissions.md")
	must(t, err)
	return string(text)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func refused(t *testing.T, err error, says string) {
	t.Helper()
	if !apierrors.IsForbidden(err) || !strings.Contains(err.Error(), says) {
		t.Errorf("got %v, want a refusal that says %q", err, says)
	}
}

func contains(t *testing.T, text string, wants ...string) {
	t.Helper()
	for _, want := range wants {
		if !strings.Contains(strings.Join(strings.Fields(text), " "), want) {
			t.Errorf("%q is not in:\n%s", want, text)
		}
	}
}
