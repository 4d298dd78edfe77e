package integrity

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
)

// Diagnose checks the settings, privileges and schema objects that Coppice depends on, as the pool's role sees them. It
// then inserts, runs, dead-letters, restores and purges a small tree with the statements that workers and reapers use,
// in a queue of its own and in a transaction that it always rolls back. The only trace is a few skipped ids.
//
// It locks no row but its own, and takes the table locks of an ordinary write. It waits at most half a second for a
// lock, three times. Reading the highest ids waits for DDL as any query does. An error means that the diagnosis could
// not be completed, never that it found a problem.
func Diagnose(ctx context.Context, db *pgdb.DB) (storetype.Diagnosis, error) {
	d := &diagnoser{db: db, want: schemaObjects(db.QuotedSchema())}
	for _, check := range []func(context.Context) error{
		d.readSession, d.checkCitus, d.readTables, d.checkTables, d.checkIndexes, d.checkTriggers, d.checkPublications,
		d.checkSequences, d.checkPrivileges, d.checkSession, d.checkSearchPath, d.checkWrites,
	} {
		if err := check(ctx); err != nil {
			return storetype.Diagnosis{}, fmt.Errorf("diagnose the database: %w", err)
		}
	}
	return d.Diagnosis, nil
}

// diagnoser is a diagnosis in progress. Later checks use what earlier ones have read.
type diagnoser struct {
	storetype.Diagnosis

	db        *pgdb.DB
	want      objects
	session   session
	tables    []tableState
	sequences []sequence
}

func (d *diagnoser) problem(check, detail, remedy string, sql ...string) {
	d.Problems = append(d.Problems, storetype.Problem{Check: check, Detail: detail, Remedy: remedy, SQL: sql})
}

func (d *diagnoser) warning(check, detail, remedy string, sql ...string) {
	d.Warnings = append(d.Warnings, storetype.Problem{Check: check, Detail: detail, Remedy: remedy, SQL: sql})
}

// skipWrites records the first reason not to try the write paths.
func (d *diagnoser) skipWrites(reason string) {
	d.Untested = cmp.Or(d.Untested, reason)
}

// nameList joins names for a message. The history may have hundreds of partitions.
func nameList(names []string) string {
	const maxNames = 5
	if len(names) > maxNames {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxNames], ", "), len(names)-maxNames)
	}
	return strings.Join(names, ", ")
}
