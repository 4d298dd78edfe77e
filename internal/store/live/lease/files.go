package lease

import (
	"context"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// Files is what a worker records about its pipeline files. The first three fields have an element for each pipeline.
type Files struct {
	Pipelines []string
	Digests   []string
	Ages      []time.Duration // for how long the worker has had each digest

	Secrets       []string // the names that its files list in "secrets"
	ServesFolder  bool     // it was given a folder, and not only single files
	ChangedOnDisk bool     // the files differ from those that it has loaded
	Mistakes      []string // the certain ones in the files that it has loaded

	// ReadAt is when the last reload that has ended began to read, by the worker's own clock. It is nil if the worker cannot reload.
	ReadAt         *time.Time
	ReloadErrors   []string      // nil unless the last reload failed
	FailingFor     time.Duration // since the first reload that failed
	RefusedSecrets []string      // the names in "secrets" of the files that it has refused
}

// recordFilesSQL locks one row, by workers_pkey, unless it is up to date. After a restore, the id may be that of another process.
const recordFilesSQL = `UPDATE {s}.workers SET pipelines = $2::text[], file_digests = $3::text[],
		files_loaded_at = ARRAY(SELECT now() - unnest($4::bigint[]) * interval '1 microsecond'), reload_errors = $5::text[],
		reload_failed_at = CASE WHEN $5::text[] IS NOT NULL THEN now() - $6::bigint * interval '1 microsecond' END,
		secret_names = $8::text[], serves_folder = $9::boolean, files_read_at = $11::timestamptz, refused_secret_names = $12::text[],
		files_changed_at = CASE WHEN $10::boolean THEN coalesce(files_changed_at, now()) END, file_mistakes = nullif($13::text[], '{}')
	WHERE id = $1::bigint AND pid = $7::integer
		AND (pipelines, file_digests, reload_errors, secret_names, files_changed_at IS NOT NULL, files_read_at, file_mistakes)
			IS DISTINCT FROM ($2::text[], $3::text[], $5::text[], $8::text[], $10::boolean, $11::timestamptz, nullif($13::text[], '{}'))`

// RecordFiles stores the files of the worker with an id and a process id in its row, so that they are deleted with it.
func RecordFiles(ctx context.Context, db *pgdb.DB, id tree.WorkerID, pid int, f Files) error {
	write := func(errs, mistakes []string) error {
		return db.Batch(ctx, pgdb.TxOptions{PoolWait: pgdb.ShortPoolWait}, pgdb.Step{
			SQL: db.SQL(recordFilesSQL),
			Args: []any{
				int64(id), f.Pipelines, f.Digests, pgdb.Column(f.Ages, time.Duration.Microseconds), errs, f.FailingFor.Microseconds(), int32(pid),
				f.Secrets, f.ServesFolder, f.ChangedOnDisk, f.ReadAt, f.RefusedSecrets, mistakes,
			},
		})
	}
	err := write(f.ReloadErrors, f.Mistakes)
	if pgdb.IsUnencodable(err) {
		err = write(pgdb.Column(f.ReloadErrors, pgdb.EscapeNonASCII), pgdb.Column(f.Mistakes, pgdb.EscapeNonASCII))
	}
	if err != nil {
		return fmt.Errorf("record the worker's files: %w", err)
	}
	return nil
}
