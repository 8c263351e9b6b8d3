package postgresql

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"

	"tripod.dev/tripod/internal/imports/psql"
	"tripod.dev/tripod/internal/imports/workflow"
	"tripod.dev/tripod/internal/sqlquote"
)

// StartOptions describe an import.
type StartOptions struct {
	From Address
	// SkipRows names the tables that are created without their rows.
	SkipRows []string
	// DatasetLocale creates the database with the Dataset's default locale instead of the source's.
	DatasetLocale bool
	// DryRun only checks the requirements.
	DryRun bool
}

// starter has the steps of Start.
type starter struct {
	*operation
	options StartOptions
}

// Start begins or resumes an import. It returns when the Dataset follows the source and has the same rows.
func (i Importer) Start(ctx context.Context, options StartOptions) error {
	o, err := i.open(ctx, options.From.Database(), !options.DryRun)
	defer o.close()
	if err != nil {
		return err
	}
	s := starter{o, options}
	if err := workflow.InOrder(ctx, s.applyOptions, s.connectSource, s.precheck, s.printWarnings); err != nil {
		return err
	}
	if options.DryRun {
		s.printf("Database %q can be imported. Nothing was changed: add --yes to start the import.", s.database)
		return nil
	}
	if s.Phase == workflow.Following {
		err = workflow.InOrder(ctx, s.connectTarget, s.target.updateConnection)
	} else {
		err = s.prepare(ctx)
	}
	if err == nil {
		err = s.follow(ctx)
	}
	if err != nil {
		return fmt.Errorf("%w\nThe source may retain WAL for this import. Repeat the command to resume, or run `tripodctl import abort`", err)
	}
	s.printf("The Dataset follows the source. Do not change the schema until `tripodctl import cutover` has completed.")
	return nil
}

func (s starter) applyOptions(ctx context.Context) error {
	skip := slices.Sorted(slices.Values(s.options.SkipRows))
	switch s.Phase {
	case "", workflow.Completed:
		s.record = record{Name: "tripod_import_" + strings.ToLower(rand.Text()[:10]), Source: s.options.From, SkipRows: skip}
		return s.checkTargetIsEmpty(ctx)
	case workflow.Preparing:
		s.SkipRows = skip
	case workflow.Following, workflow.CuttingOver:
		if !slices.Equal(skip, s.SkipRows) {
			return fmt.Errorf("the import was started with --skip-rows %q. Pass the same tables, or run `tripodctl import abort`", s.SkipRows)
		}
	default:
		return errors.New(workflow.Unfinished(s.Phase))
	}
	if conninfo(s.Source) == conninfo(s.options.From) {
		return nil
	}
	s.Source = s.options.From
	return s.checkNewAddress(ctx)
}

// checkNewAddress accepts only a server that has the import's marker, such as a promoted standby of the source.
func (s starter) checkNewAddress(ctx context.Context) error {
	db, err := s.sourceSession(ctx, s.database)
	if err != nil {
		return err
	}
	defer db.Close()
	if same, err := psql.Value[bool](ctx, db, "SELECT to_regnamespace(:'import') IS NOT NULL"); !same {
		return cmp.Or(err, fmt.Errorf("database %q is already being imported from another server. Run `tripodctl import abort` first", s.database))
	}
	return nil
}

// prepare discards the results of an interrupted attempt, and sets up replication.
func (s starter) prepare(ctx context.Context) error {
	s.printf("Copying the schema.")
	if err := workflow.InOrder(ctx, s.claimTarget, s.dropSubscription, s.target.dropDatabase, s.cleanSource, s.publish); err != nil {
		return err
	}
	info, err := s.source.info(ctx)
	if err != nil {
		return err
	}
	if err := s.createDatabase(ctx, info); err != nil {
		return err
	}
	var slotOptions, subscriptionOptions string
	if info.Version >= 17 {
		slotOptions, subscriptionOptions = ", failover => true", ", failover = true"
	}
	s.printf("Creating replication slot %s, which waits for the source's open transactions.", s.Name)
	if err := s.source.db.Exec(ctx, "SELECT pg_create_logical_replication_slot(:'import', 'pgoutput'"+slotOptions+")"); err != nil {
		return err
	}
	return s.target.subscribe(ctx, subscriptionOptions)
}

// claimTarget closes the empty database in the transaction that records the import, so that a resumed import drops no client's data.
func (s starter) claimTarget(ctx context.Context) error {
	if s.Phase == workflow.Preparing {
		return s.save(ctx, workflow.Preparing)
	}
	// A client may have created tables during the prechecks.
	if err := s.checkTargetIsEmpty(ctx); err != nil {
		return err
	}
	if s.OriginalOwner == "" {
		return s.save(ctx, workflow.Preparing)
	}
	return s.save(ctx, workflow.Preparing, `ALTER DATABASE :"database" CONNECTION LIMIT 0`,
		"SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = :'database'")
}

// publish records the schema before it is copied, so that later checks also detect a change during the copy.
func (s starter) publish(ctx context.Context) error {
	tables, err := s.source.tables(ctx, s.SkipRows)
	if err != nil {
		return err
	}
	if err := s.source.publish(ctx, tables); err != nil {
		return err
	}
	if s.Schema, err = s.source.schema(ctx); err != nil {
		return err
	}
	current, err := s.source.tables(ctx, s.SkipRows)
	if err == nil && !slices.Equal(tables, current) {
		return errors.New("the source's tables changed while they were being published")
	}
	return err
}

func (s starter) createDatabase(ctx context.Context, info databaseInfo) error {
	if err := s.target.createRoles(ctx, info.Roles); err != nil {
		return err
	}
	if s.options.DatasetLocale {
		info.Locale = ""
	}
	if err := s.target.admin.Exec(ctx, fmt.Sprintf(`CREATE DATABASE :"database" TEMPLATE template0 CONNECTION LIMIT 0 OWNER %s ENCODING %s %s`,
		info.Owner, sqlquote.PostgresLiteral(info.Encoding), info.Locale)); err != nil {
		return err
	}
	if err := s.target.restoreSchema(ctx, s.Source); err != nil {
		return err
	}
	return s.connectTarget(ctx)
}

func (s starter) follow(ctx context.Context) error {
	if err := s.save(ctx, workflow.Following); err != nil {
		return err
	}
	copied := -1
	if err := s.awaitReplication(ctx, slowPoll, "every table is copied", func() (bool, error) {
		sub, err := s.target.subscription(ctx)
		if err != nil || sub.Ready {
			return true, err
		}
		if sub.Copied != copied {
			copied = sub.Copied
			s.printf("Copied %d of %d tables.", sub.Copied, sub.Tables)
		}
		return false, nil
	}); err != nil {
		return err
	}
	if err := s.target.db.Exec(ctx, "ANALYZE"); err != nil {
		return err
	}
	return workflow.InOrder(ctx, s.checkHealth, s.verify)
}
