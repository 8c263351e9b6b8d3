package velero

import (
	"context"
	"crypto/sha256"
	"fmt"

	"tripod.dev/tripod/backup"
)

// labelRestored on a namespace names the backup that was restored into it for people.
const labelRestored = "tripod.dev/restored"

// Beside is a restore for people, next to the application.
type Beside struct {
	// Key tells the restore from every other one.
	Key, Backup, Namespace string
	// Restricted and Classes are as in Check.
	Restricted bool
	Classes    map[string]string
}

// RestoreBeside restores a backup's volumes and settings into a namespace apart, with the roles
// and quotas of the application's, and says how far that has come. The namespace stays.
func (c Cluster) RestoreBeside(ctx context.Context, b Beside) (backup.Report, error) {
	sum := sha256.Sum256([]byte(b.Key))
	apart, err := c.isolate(ctx, fmt.Sprintf("%.44s-restored-%x", b.Namespace, sum[:4]), b.Restricted,
		map[string]string{labelRestored: b.Backup, LabelNamespace: b.Namespace})
	if err != nil {
		return backup.Report{}, err
	}
	report, _, err := c.Restore(ctx, Order{Name: apart.Name, Backup: b.Backup, Namespace: b.Namespace, Apart: apart, Classes: b.Classes,
		Further: []string{"roles.rbac.authorization.k8s.io", "rolebindings.rbac.authorization.k8s.io", "resourcequotas", "limitranges"}})
	if report.Outcome == backup.Succeeded {
		report.Message = fmt.Sprintf("backup %s was restored into namespace %s with its PersistentVolumeClaims, ConfigMaps and Secrets, "+
			"and no workload was started. Delete the namespace when you are done", b.Backup, apart.Name)
		return report, err
	}
	report.Message = fmt.Sprintf("restore of backup %s into namespace %s: %s", b.Backup, apart.Name, report.Message)
	return report, err
}
