// Package doctorcmd implements the commands doctor and status.
package doctorcmd

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/advice"
	"github.com/coppicehq/coppice/internal/store/inspect/summary"
	"github.com/coppicehq/coppice/internal/store/upkeep/integrity"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
)

// doctorOptions are the flags of "doctor".
type doctorOptions struct {
	repair bool
	check  store.CheckOptions
}

// Command returns "coppice doctor".
func Command(a *app.App) *cobra.Command {
	var o doctorOptions
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Diagnose problems and repair damage",
		Long: `Check that jobs can run in this database, and suggest a fix for each problem.

Without --repair, doctor commits nothing and is safe to run alongside workers. It checks:
  write paths  inserts, runs, dead-letters, restores and purges a small tree, then rolls back
  setup        settings, privileges, triggers, indexes, replica identities, row-level security,
               owners, sequences, distributed tables, and each node of a Citus cluster
  reapers      passes that keep failing
  invariants   all jobs, dead letters and results in one snapshot (a few scans of the live tables)

The exit code is 1 if there is a problem or damage. On a standby or with a read-only role, the write
paths are skipped. Run doctor as your workers' role: it checks that role's settings and privileges.
Damage means a bug or a manual change to the tables; please report it with the output of --json.

--repair shows the damage, asks for confirmation, and blocks writes while it advances sequences,
recomputes counters, updates finalizers, and turns live jobs without a parent into roots. It leaves
ambiguous damage, such as a job that is in two tables, and records its changes in the audit log.

If dead letters or anything else in "coppice status" needs attention, doctor says so first and ends
with that summary. This does not affect the exit code.

Notes do not affect the exit code either, but may explain why jobs are not running: silent workers,
paused queues, held jobs, open circuits, due jobs without a worker, stalled trees, no reaper,
overdue or failing schedules, long transactions, disabled autovacuum, encoding or search path.`,
		Example: `  coppice doctor
  coppice doctor --repair --why "a DELETE by hand"
  coppice doctor --history --rows 1000 --json`,
		Args: app.Operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			db, err := a.Connect(cmd.Context(), false)
			if err != nil {
				return err
			}
			return runDoctor(a, cmd, db, o)
		},
	}
	app.BoundedInt(cmd, &o.check.Rows, "rows", integrity.DefaultCheckRows, 1, integrity.MaxCheckRows,
		"maximum number of jobs to list per violated invariant")
	cmd.Flags().BoolVar(&o.check.History, "history", false, "also check the history for duplicates (reads all of it)")
	cmd.Flags().BoolVar(&o.repair, "repair", false, "show the damage and repair it where possible")
	a.AddChangeFlags(cmd)
	return cmd
}

func runDoctor(a *app.App, cmd *cobra.Command, db *app.Database, o doctorOptions) error {
	ctx := cmd.Context()
	examined, err := identify(ctx, db)
	if err != nil {
		return err
	}
	if !a.Flags.JSON {
		fmt.Fprintln(a.Out, "database:", describeDatabase(examined))
	}
	st, err := db.StoreOfAll(ctx)
	if err != nil {
		reportDistributed(ctx, a, db)
		fmt.Fprint(a.Err, problemLines(a, a.PaintErr, sharedSchema(ctx, db)))
		return withoutUnsafeAdvice(ctx, db, err)
	}
	switch is, err := cluster.Is(ctx, pgdb.Of(st)); {
	case err != nil:
		return err
	case is:
		return runOnCluster(a, cmd, st, examined, o)
	}
	c, err := diagnose(a, cmd, db, st, o)
	if err != nil {
		return err
	}
	c.Problems = append(sharedSchema(ctx, db), c.Problems...)
	d := c.view(examined)
	if a.Flags.JSON {
		err = a.WriteJSON(d)
	} else {
		err = writeFindings(a, c, d)
	}
	if err == nil && !d.Healthy {
		err = app.ErrReported
	}
	return err
}

// diagnose runs all checks of one server, and the repair if it was asked for.
func diagnose(a *app.App, cmd *cobra.Command, db *app.Database, st *store.Store, o doctorOptions) (*findings, error) {
	ctx := cmd.Context()
	locks, blocked, err := lockNotes(ctx, db)
	if err != nil {
		return nil, err
	}
	if blocked { // print them first, because the check will wait for the lock
		fmt.Fprintln(a.Err, strings.Join(locks, "\n"))
	}
	c, err := examine(ctx, a, st, o.check)
	if err == nil && o.repair {
		c, err = repair(a, cmd, st, c, o)
	}
	if err != nil {
		return nil, err
	}
	c.notes = locks
	return c, addObservations(ctx, a, db, st, c)
}

// identify asks the server for the database and the role, which a URL may leave to defaults or to a pooler.
func identify(ctx context.Context, db *app.Database) (view.Database, error) {
	config := db.Pool.Config().ConnConfig
	e := view.Database{Host: config.Host, Port: config.Port, Schema: db.Schema, Private: db.Server != nil}
	several := slices.ContainsFunc(config.Fallbacks, func(f *pgconn.FallbackConfig) bool { return f.Host != e.Host || f.Port != e.Port })
	err := db.Pool.AcquireFunc(ctx, func(conn *pgxpool.Conn) error {
		if remote, ok := conn.Conn().PgConn().Conn().RemoteAddr().(*net.TCPAddr); ok && several {
			e.Host, e.Port = remote.IP.String(), remote.AddrPort().Port()
		}
		return conn.QueryRow(ctx, `SELECT current_database()::text, current_user::text`).Scan(&e.Name, &e.User)
	})
	return e, err
}

// examine checks the setup, the write paths and the invariants.
func examine(ctx context.Context, a *app.App, st *store.Store, opts store.CheckOptions) (c *findings, err error) {
	c = &findings{}
	if c.Diagnosis, err = st.Diagnose(ctx); err != nil {
		return nil, err
	}
	if c.report, err = st.Check(ctx, opts); err != nil {
		fmt.Fprint(a.Err, problemLines(a, a.PaintErr, c.Problems)) // one of them is the likely cause
		return nil, err
	}
	return c, nil
}

// repair asks for confirmation, repairs what it can, and returns the remaining findings.
func repair(a *app.App, cmd *cobra.Command, st *store.Store, c *findings, o doctorOptions) (*findings, error) {
	ctx := cmd.Context()
	behind, err := integrity.LaggingSequences(ctx, pgdb.Of(st))
	if err != nil || len(behind) == 0 && c.report.OK() {
		return c, err
	}
	var plan strings.Builder
	for _, q := range behind {
		fmt.Fprintf(&plan, "sequence %s is behind ID %d\n", human.Sanitize(q.Sequence), q.Taken)
	}
	if !c.report.OK() {
		plan.WriteString(sanitizeReport(c.report).String())
	}
	if err := a.Confirm(cmd, plan.String()+"This repairs the damage where possible and blocks all writes while it runs."); err != nil {
		return nil, err
	}
	repaired, err := st.RepairSequences(ctx, a.Flags.By) // first, because a repair needs an ID for its audit row
	if err != nil {
		return nil, err
	}
	if !c.report.OK() {
		more, err := st.Repair(ctx, a.Flags.By)
		if err != nil {
			return nil, err
		}
		repaired = append(repaired, more...)
	}
	if c, err = examine(ctx, a, st, o.check); err != nil {
		return nil, err
	}
	c.repaired = repaired
	return c, nil
}

// addObservations adds what reapers, workers and other transactions show.
func addObservations(ctx context.Context, a *app.App, db *app.Database, st *store.Store, c *findings) error {
	failing, passes, err := checkPasses(ctx, st, c.report.At)
	if err != nil {
		return c.unlessExplained(err)
	}
	c.Problems = append(c.Problems, failing...)
	snapshots, err := snapshotNotes(ctx, db, cmp.Or(a.OldSnapshot, oldSnapshot))
	if err != nil {
		return err
	}
	if app.IsReadOnly(ctx, db.Pool) {
		c.notes = slices.Insert(c.notes, 0, "the database is read-only: "+app.ReadOnlyCauses)
	}
	c.notes = slices.Concat(c.notes, snapshots, passes)
	for _, w := range c.Warnings {
		c.notes = append(c.notes, view.ProblemNote(w))
	}
	work, err := workNotes(ctx, st, c.report.At)
	c.notes = append(c.notes, work...)
	if err == nil {
		err = c.addExpiredHistory(ctx, st)
	}
	if err == nil {
		c.status, err = summary.Read(ctx, pgdb.Of(st), nil, summary.MaxRows)
		c.check = retryChecker(func(retry []string) advice.Verdict {
			return advice.Checker{DB: pgdb.Of(st)}.Check(ctx, retry, 0)
		})
	}
	return c.unlessExplained(err)
}

// unlessExplained drops the error of reading a table if a problem explains it: a missing table or privilege, or Citus.
func (c *findings) unlessExplained(err error) error {
	found := func(check string) bool {
		return slices.ContainsFunc(c.Problems, func(p storetype.Problem) bool { return p.Check == check })
	}
	if pgdb.IsForbidden(err) && (found("table") || found("privilege")) || found(integrity.CheckDistributed) {
		return nil
	}
	return err
}
