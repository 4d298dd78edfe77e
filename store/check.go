package store

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/store/upkeep/integrity"
	"github.com/coppicehq/coppice/store/storetype"
)

// CheckSchema returns an error unless the schema has the version that this program was built for. The errors
// *migrations.MissingError, *migrations.OutdatedError and *migrations.NewerError each say what to run.
func (s *Store) CheckSchema(ctx context.Context) error {
	return s.db.CheckSchema(ctx)
}

// Diagnose checks the settings, privileges and schema objects that Coppice depends on, as the pool's role sees them. It
// then inserts, runs, dead-letters, restores and purges a small tree with the statements that workers and reapers use,
// in a queue of its own and in a transaction that it always rolls back. The only trace is a few skipped ids.
//
// It locks no row but its own, and takes the table locks of an ordinary write. It waits at most half a second for a
// lock, three times. Reading the highest ids waits for DDL as any query does. An error means that the diagnosis could
// not be completed, never that it found a problem.
func (s *Store) Diagnose(ctx context.Context) (storetype.Diagnosis, error) {
	return integrity.Diagnose(ctx, s.db)
}

// CheckOptions configure [Store.Check]. The zero value suits a live system.
type CheckOptions struct {
	Rows    int  // how many offending rows to list per invariant, 1 to 10,000; zero: 100
	History bool // also look for jobs that are in the history twice, which reads an index of every partition in full
}

// Report is the result of [Store.Check].
type Report struct {
	At       time.Time             // when the check began, by the database clock
	Checked  int                   // the number of invariants checked
	Findings []storetype.Violation // the violated ones
}

// OK reports whether every invariant holds.
func (r Report) OK() bool { return len(r.Findings) == 0 }

// String formats the report as a summary line, followed by a line for each finding and each listed row.
func (r Report) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d of %d invariants are broken\n", len(r.Findings), r.Checked)
	for _, f := range r.Findings {
		fmt.Fprintf(&b, "%s: %s Violating rows: %d.\n", f.Invariant, f.Rule, f.Total)
		for _, o := range f.Rows {
			fmt.Fprintf(&b, "  job %d of tree %d: %s\n", o.Job, o.RootID, o.Detail)
		}
		if more := f.Total - int64(len(f.Rows)); more > 0 {
			fmt.Fprintf(&b, "  and %d more\n", more)
		}
	}
	return b.String()
}

// Check searches the whole schema for rows that violate an [storetype.Invariant]. It reads one snapshot, so concurrent work is
// neither blocked nor seen half done. It changes nothing, and its locks conflict only with DDL.
//
// It scans the live jobs, dead letters and results a fixed number of times, with 64 MB of memory per hash table, and
// probes every history partition for each live or dead job. Only ctx limits its duration. An error means that the check
// could not be completed, never that it found a violation.
func (s *Store) Check(ctx context.Context, opts CheckOptions) (Report, error) {
	report, err := integrity.Check(ctx, s.db, integrity.CheckOptions(opts))
	return Report(report), err
}

// Repair corrects rows that violate an invariant, where the correct values follow from other rows, in one transaction.
// It returns what it changed, which is empty if nothing was broken.
//
// Child counters are recomputed, and a missing child counts as removed. Finalizers then wait or become ready
// accordingly; one that is running too early loses its claim without consuming an attempt. A live job whose parent is
// gone becomes a root. Results without a parent are deleted. Running jobs of workers without a row are rescued. A
// dropped day of the history is forgotten, and its rows are lost. Repair does not resolve a job that is in two tables
// or undo one that ran twice; [Store.Check] reports these.
//
// Repair locks jobs and dead_jobs against all writers and reads each about a dozen times. If a row lock keeps it from
// getting these locks for about a minute, it changes nothing and returns an error ([IsLockedOut]). Other transactions
// can write between its tries.
//
// Afterward it rescues jobs and ends terminating ones, like a reaper. Failures in that phase are not reported; reapers
// finish the work.
func (s *Store) Repair(ctx context.Context, by By) ([]storetype.Repaired, error) {
	return integrity.Repair(ctx, s.db, by)
}

// RepairSequences advances the lagging sequences that the role owns to the highest id in use. It never moves a sequence
// back. It returns one entry for the invariant "sequence", which counts them, or nothing if none was advanced. It fails
// while a subscription still replicates into the tables, because its audit row would collide with the next one to
// arrive.
//
// It briefly blocks new ids from each lagging sequence. If a transaction that has used one stays open for half a
// second, it changes nothing and returns an error ([IsLockedOut]).
func (s *Store) RepairSequences(ctx context.Context, by By) ([]storetype.Repaired, error) {
	return integrity.RepairSequences(ctx, s.db, by)
}
