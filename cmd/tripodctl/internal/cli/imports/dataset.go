package imports

import (
	"context"
	"fmt"
	"io"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/imports/mysql"
	"tripod.dev/tripod/internal/imports/podexec"
	"tripod.dev/tripod/internal/imports/postgresql"
	"tripod.dev/tripod/internal/imports/workflow"
)

const (
	postgresqlDriver = "postgresql"
	mysqlDriver      = "mysql"
)

// importer has the commands whose options are the same for every driver.
type importer interface {
	Databases(ctx context.Context) ([]string, error)
	Status(ctx context.Context, database string) (workflow.Status, error)
	Cutover(ctx context.Context, database string, options workflow.CutoverOptions) error
	Abort(ctx context.Context, database string, options workflow.AbortOptions) error
}

// dataset is the Dataset that a command names.
type dataset struct {
	conn *hubconn.Connection
	key  client.ObjectKey
	out  io.Writer
}

func (d dataset) postgresql() postgresql.Importer {
	return postgresql.Importer{Out: d.out, Primary: func(ctx context.Context) (podexec.Pod, error) { return d.primaryPod(ctx, postgresqlDriver) }}
}

func (d dataset) mysql() mysql.Importer {
	return mysql.Importer{Out: d.out, Primary: func(ctx context.Context) (podexec.Pod, error) { return d.primaryPod(ctx, mysqlDriver) }}
}

// read fails if the Dataset's driver does not support imports.
func (d dataset) read(ctx context.Context) (*v1alpha1.Dataset, error) {
	api, err := d.conn.Client()
	if err != nil {
		return nil, err
	}
	var found v1alpha1.Dataset
	if err := api.Get(ctx, d.key, &found); err != nil {
		return nil, fmt.Errorf("cannot read dataset %s: %w. An import requires an existing Dataset (docs/import.md)", d.key, err)
	}
	if driver := found.Spec.Driver; driver != postgresqlDriver && driver != mysqlDriver {
		return nil, fmt.Errorf("dataset %s uses driver %s, but only the drivers postgresql and mysql support imports. "+
			"Stop the writes, and load a dump into the Dataset's primary instead", d.key, driver)
	}
	return &found, nil
}

func (d dataset) primaryMember(ctx context.Context, driver string) (*v1alpha1.DatasetMember, error) {
	switch found, err := d.read(ctx); {
	case err != nil:
		return nil, err
	case found.Spec.Driver != driver:
		return nil, fmt.Errorf("dataset %s uses driver %s, but this source requires a Dataset with driver %s", d.key, found.Spec.Driver, driver)
	case found.Member(found.Status.Primary) == nil:
		return nil, fmt.Errorf("dataset %s has no primary. Run `tripodctl apps` to see why", d.key)
	default:
		return found.Member(found.Status.Primary), nil
	}
}
