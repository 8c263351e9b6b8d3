package imports

import (
	"io"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestInvalidRequestsAreRefusedWithoutQuotingPasswords(t *testing.T) {
	scheme := runtime.NewScheme()
	if err := v1alpha1.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	hub := fake.NewClientBuilder().WithScheme(scheme).WithObjects(
		&v1alpha1.Dataset{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: "maria"}, Spec: v1alpha1.DatasetSpec{Driver: "mariadb"}},
		&v1alpha1.Dataset{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: "my"}, Spec: v1alpha1.DatasetSpec{Driver: "mysql"}},
		&v1alpha1.Dataset{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: "db"}, Spec: v1alpha1.DatasetSpec{Driver: "postgresql"}}).Build()
	const start = "start pay/db --from "
	for _, c := range []struct{ line, want string }{
		{"status db", "NAMESPACE/DATASET"},
		{"status pay/absent", "requires an existing Dataset"},
		{"abort pay/maria", "only the drivers postgresql and mysql"},
		{"abort pay/my", "has no primary"},
		{"cutover pay/db --max-pause 0s", "must be positive"},
		{start + "postgresql://u@a.test,[::1]:5433/app?sslmode=verify-full", "has no primary"},
		{start + "mariadb://u:hunter2@a.test/app", "Only PostgreSQL and Oracle MySQL"},
		{start + "mysql://u@a.test/app", "requires a Dataset with driver mysql"},
		{start + "MySQL://u@a.test/app", "requires a Dataset with driver mysql"},
		{start + "PostgreSQL://u@a.test/app", "has no primary"},
		{start + "mysql://u:hunter2@a.test/app", "import-password"},
		{start + "mysql://u:hunter2/@a.test/app", "must have the form"},
		{start + "mysql://u@a.test/app?pwd=hunter2", "accepts only"},
		{start + "mysql://u@a.test/app?ssl-mode=VERIFY_CA", "ssl-ca"},
		{start + "mysql://u@a.test/a%0Ab", "must have the form"},
		{start + "mysql://u@a.test/tripod", "cannot be imported"},
		{start + "mysql://u@a.test/app --skip-rows a.b", "only to PostgreSQL"},
		{start + "postgresql://u:hunter2@a.test/app", "import-password"},
		{start + "postgresql://u:hunter2/@a.test/app", "must have the form"},
		{start + "postgresql://u@a.test/app?password=hunter2", "import-password"},
		{start + "postgresql://u@a.test/app?sslpassword=hunter2", "accepts only"},
		{start + "postgresql://u@a.test/a%0Ab", "must have the form"},
		{start + "postgresql://u@a.test/postgres", "cannot be imported"},
	} {
		command := NewCommand(&hubconn.Connection{Fake: hub})
		command.SetArgs(strings.Fields(c.line))
		command.SetOut(io.Discard)
		command.SetErr(io.Discard)
		if err := command.ExecuteContext(t.Context()); err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want %q", c.line, err, c.want)
		}
	}
}

func TestGuardFlagsLocateTheVolumeAndThePassword(t *testing.T) {
	pod, err := parseGuardFlags(strings.Fields("--port 5433 --volume /data --credentials=/guard --secrets=/secrets"))
	if err != nil || pod.Volume != "/data" || pod.PasswordFile != "/secrets/import-password" {
		t.Errorf("got %+v, %v", pod, err)
	}
}
