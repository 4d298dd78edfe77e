package doctorcmd

import (
	"context"
	"fmt"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/upkeep/integrity"
	"github.com/coppicehq/coppice/migrations"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
)

// reportDistributed prints what Citus distributes in a schema that is missing or outdated, because migrating it would fail.
// It ignores errors: the caller has one to report.
func reportDistributed(ctx context.Context, a *app.App, db *app.Database) {
	if st, err := store.New(db.Pool, db.Schema); err == nil {
		problems, _ := integrity.Distributed(ctx, pgdb.Of(st))
		fmt.Fprint(a.Err, problemLines(a, a.PaintErr, problems))
	}
}

// withoutUnsafeAdvice replaces an error that recommends migrating a coordinator whose nodes have the schema.
func withoutUnsafeAdvice(ctx context.Context, db *app.Database, err error) error {
	if refusal := migrations.CheckCoordinator(ctx, db.Pool, db.Schema); app.IsVersionMismatch(err) && refusal != nil {
		return &app.DatabaseError{Err: refusal}
	}
	return err
}

// dropHereSQL drops the coordinator's schema unless it has jobs. It is one statement, so that the DROP cannot run without the setting.
const dropHereSQL = `BEGIN SET LOCAL citus.enable_ddl_propagation = off; LOCK {s}.jobs, {s}.dead_jobs; ` +
	`IF EXISTS (SELECT FROM pg_dist_local_group WHERE groupid <> 0) THEN RAISE $$this is not the coordinator$$; END IF; ` +
	`IF EXISTS (SELECT FROM {s}.jobs UNION ALL SELECT FROM {s}.dead_jobs) THEN RAISE $$the coordinator still has jobs$$; END IF; ` +
	`DROP SCHEMA {s} CASCADE; END`

// sharedSchema reports a coordinator that has the same schema as its nodes.
func sharedSchema(ctx context.Context, db *app.Database) []storetype.Problem {
	here, err := pgdb.New(db.Pool, db.Schema)
	if err != nil || !app.HasType[*migrations.CoordinatorError](migrations.CheckCoordinator(ctx, db.Pool, db.Schema)) ||
		app.HasType[*migrations.CoordinatorError](here.CheckSchema(ctx)) {
		return nil
	}
	return []storetype.Problem{{
		Check:  clusterCheck,
		Detail: fmt.Sprintf("schema %q is on this Citus coordinator and on its nodes: a plain DROP SCHEMA would drop their jobs too", db.Schema),
		Remedy: "finish the coordinator's jobs and dead letters, drop its schema with exactly this statement, " +
			`which also deletes its history, schedules, tokens and settings, and run "coppice cluster init"`,
		SQL: []string{"DO " + pgdb.QuoteLiteral(here.SQL(dropHereSQL))},
	}}
}
