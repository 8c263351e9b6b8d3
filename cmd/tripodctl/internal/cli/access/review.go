package access

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/accessreview"
	"tripod.dev/tripod/internal/exit"
)

func newAccessReviewCommand(conn *hubconn.Connection, namespace *string) *cobra.Command {
	var format string
	c := &cobra.Command{
		Use:   "review",
		Short: "List violations of the access rules, and the smallest grant that fixes each",
		Long: `List violations of the access rules, and the smallest grant that fixes each.

The review checks each object as if it were written again by every user, group and service
account that may change it. A finding does not stop anything that is running. It means that
the next change is rejected. The hub does not know group memberships, so a user may already
have the missing permission through another group.

-o yaml prints the grants as roles and bindings. Delete those that you do not want to give,
and apply the rest. Exit code 2 means that there are findings.`,
		Example: "  tripodctl access review\n  tripodctl access review -n pay -o yaml > grants.yaml",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			review, err := readReview(cmd.Context(), conn)
			if err != nil {
				return err
			}
			review.Findings = slices.DeleteFunc(review.Findings, func(f accessreview.Finding) bool {
				return *namespace != "" && !strings.Contains(f.Object, " "+*namespace+"/")
			})
			switch format {
			case "json":
				err = output.JSON(cmd.OutOrStdout(), review)
			case "yaml":
				err = printGrants(cmd.OutOrStdout(), review.Findings)
			default:
				err = printReview(cmd.OutOrStdout(), cmd.ErrOrStderr(), review)
			}
			if err == nil && len(review.Findings) > 0 {
				return exit.ErrNotReady
			}
			return err
		},
	}
	output.Flag(c, &format, "table", "json", "yaml")
	return c
}

func readReview(ctx context.Context, conn *hubconn.Connection) (review accessreview.Review, err error) {
	switch err := conn.GetJSON(ctx, accessreview.Path, &review); {
	case apierrors.IsNotFound(err):
		return review, errors.New("this hub member's version does not support access rules: upgrade every hub member first")
	case apierrors.IsForbidden(err):
		return review, fmt.Errorf("%w. Ask an administrator for the role tripod:auditor, which grants this permission", err)
	default:
		return review, err
	}
}

// printReview prints one row for the verbs of each grant.
func printReview(table, notes io.Writer, review accessreview.Review) error {
	var merged []accessreview.Finding
	verbs := map[accessreview.Finding][]string{}
	for _, f := range review.Findings {
		verb := f.Grant.Verb
		if f.Grant.Verb = ""; verbs[f] == nil {
			merged = append(merged, f)
		}
		verbs[f] = append(verbs[f], verb)
	}
	var rows [][]string
	for _, f := range merged {
		subject, grant := "everybody", ""
		if f.Subject.Name != "" {
			subject = subjectText(f.Subject)
		}
		if f.Grant.Verb = strings.Join(verbs[f], ","); f.Grant.Verb != "" {
			grant = f.Grant.String()
		}
		rows = append(rows, []string{f.Object, subject, grant, f.Reason})
	}
	if len(rows) == 0 {
		fmt.Fprintln(notes, "no object in the hub violates the access rules")
	} else if err := output.Table(table, []string{"OBJECT", "REFUSED-TO", "SMALLEST-GRANT", "WHY"}, rows); err != nil {
		return err
	}
	if !review.Enforced {
		fmt.Fprintln(notes, "the hub only warns about changes that violate its access rules (see docs/permissions.md). To reject such changes, "+
			"run `tripodctl access enforce`")
	}
	return nil
}

// printGrants writes a role and its binding for each subject and namespace. Their names derive from their
// content, so the grants of a later review never replace those of an earlier one.
func printGrants(out io.Writer, findings []accessreview.Finding) error {
	type grantee struct {
		subject   rbacv1.Subject
		namespace string
	}
	var grantees []grantee
	permissions := map[grantee][]accessreview.Right{}
	for _, f := range findings {
		to := grantee{f.Subject, f.Grant.Namespace}
		if f.Grant.Verb == "" || slices.Contains(permissions[to], f.Grant) {
			continue
		}
		if permissions[to] == nil {
			grantees = append(grantees, to)
		}
		permissions[to] = append(permissions[to], f.Grant)
	}
	for _, to := range grantees {
		for _, object := range grantOf(to.subject, to.namespace, permissions[to]) {
			text, err := yaml.Marshal(object)
			if err != nil {
				return fmt.Errorf("cannot print the RBAC manifests for %s: %w", subjectText(to.subject), err)
			}
			fmt.Fprintf(out, "---\n%s", text)
		}
	}
	return nil
}

// grantOf returns a Role and a RoleBinding. Without a namespace it returns the cluster-wide kinds, which
// have the same fields.
func grantOf(subject rbacv1.Subject, namespace string, permissions []accessreview.Right) []any {
	kind := metav1.TypeMeta{APIVersion: rbacv1.SchemeGroupVersion.String(), Kind: "Role"}
	if namespace == "" {
		kind.Kind = "ClusterRole"
	}
	name := metav1.ObjectMeta{Namespace: namespace, Name: fmt.Sprintf("reviewed-%.6x", sha256.Sum256(fmt.Append(nil, subject, permissions)))}
	role := rbacv1.Role{TypeMeta: kind, ObjectMeta: name}
	for _, r := range permissions {
		rule := rbacv1.PolicyRule{Verbs: []string{r.Verb}, APIGroups: []string{r.Group}, Resources: []string{r.Resource}}
		if r.Name != "" {
			rule.ResourceNames = []string{r.Name}
		}
		role.Rules = append(role.Rules, rule)
	}
	kind.Kind += "Binding"
	return []any{role, rbacv1.RoleBinding{TypeMeta: kind, ObjectMeta: name, Subjects: []rbacv1.Subject{subject},
		RoleRef: rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: role.Kind, Name: role.Name}}}
}
