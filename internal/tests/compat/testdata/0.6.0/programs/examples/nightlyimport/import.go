package nightlyimport

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/pipeline"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/tree"
)

const (
	// approvalTime ends a run before the next night's, which would be skipped while it waits.
	approvalTime = 20 * time.Hour
	// maxProblems is how many problems a file or a run describes. The others are only counted.
	maxProblems = 20
)

// Import is one run over a folder.
type Import struct {
	Folder string `json:"folder"`
}

// Kind names the job.
func (Import) Kind() string { return "nightlyimport" }

// Loaded is the result of loading one file.
type Loaded struct {
	Rows     int      `json:"rows"`
	Skipped  int      `json:"skipped"` // rows that could not be read
	Problems []string `json:"problems,omitempty"`
}

// Summary is what a run would publish.
type Summary struct {
	Loaded
	Files      int `json:"files"`
	Unreadable int `json:"unreadable"` // files
	Duplicates int `json:"duplicates"` // rows that a later one with the same SKU overrides
	New        int `json:"new"`
	Changed    int `json:"changed"`
}

// Importer has the handlers of the import.
type Importer struct {
	Pool   *pgxpool.Pool // on the database that has Coppice's tables
	Logger *slog.Logger
}

// Prepare creates the catalog and the staging table.
func (im *Importer) Prepare(ctx context.Context) error {
	_, err := im.Pool.Exec(ctx, `
		CREATE TABLE IF NOT EXISTS nightlyimport_products (sku text PRIMARY KEY, name text NOT NULL, cents bigint NOT NULL);
		CREATE TABLE IF NOT EXISTS nightlyimport_staged (
			run bigint NOT NULL, file text COLLATE "C" NOT NULL, line integer NOT NULL,
			sku text NOT NULL, name text NOT NULL, cents bigint NOT NULL)`)
	return err
}

func (im *Importer) pipeline() *pipeline.Pipeline[Import, int64] {
	files := pipeline.Then(pipeline.New[Import](), "list", listFiles)
	loaded := pipeline.Each(files, "load", im.load, tree.OnDead(tree.Proceed)) // the approver decides about missing files
	summary := pipeline.Merge(loaded, "summarize", im.summarize)
	approved := pipeline.Await[engine.None](summary, "approve", approvalTime,
		tree.Prompt("Publish the price lists? The result of the stage summarize has the changes."))
	return pipeline.Then(approved, "publish", im.publish)
}

// Register registers the handlers of all stages.
func (im *Importer) Register(reg *engine.Registry) error { return im.pipeline().Register(reg) }

// Schedule returns the schedule that imports a folder at two in the morning. An empty zone means UTC.
func (im *Importer) Schedule(folder, zone string) schedule.Definition {
	// With tree.Fail, a rejected run ends. A stalled one would keep the following nights from running.
	run := im.pipeline().Node(Import{folder}, tree.MaxRunning(4), tree.OnDead(tree.Fail))
	return schedule.Definition{Name: "nightly-import", Cron: "0 2 * * *", Zone: zone, Job: run}
}

// listFiles returns the names of the CSV files, without the hidden files and lock files that editors leave beside them.
func listFiles(_ context.Context, job *engine.Job[Import], _ engine.None) (names []string, err error) {
	entries, err := os.ReadDir(job.Args.Folder)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		name := e.Name()
		if !e.IsDir() && strings.EqualFold(filepath.Ext(name), ".csv") && !strings.HasPrefix(name, ".") && !strings.HasPrefix(name, "~$") {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return nil, engine.Cancel(fmt.Errorf("there are no CSV files in %s", job.Args.Folder))
	}
	return names, nil
}

func (im *Importer) load(ctx context.Context, job *engine.Job[Import], name string) (Loaded, error) {
	list, err := readPriceList(filepath.Join(job.Args.Folder, name))
	if errors.Is(err, errFormat) || errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
		err = engine.Fatal(fmt.Errorf("%s: %w", name, err)) // retrying cannot help
	}
	if err != nil {
		return Loaded{}, err
	}
	loaded := Loaded{Rows: len(list.products), Skipped: len(list.problems)}
	for _, problem := range list.problems {
		loaded.note(name + ": " + problem)
	}
	return loaded, pgx.BeginFunc(ctx, im.Pool, func(tx pgx.Tx) error {
		_, err := tx.CopyFrom(ctx, pgx.Identifier{"nightlyimport_staged"}, []string{"run", "file", "line", "sku", "name", "cents"},
			pgx.CopyFromSlice(len(list.products), func(i int) ([]any, error) {
				p := list.products[i]
				return []any{int64(job.RootID), name, p.line, p.sku, p.name, p.cents}, nil
			}))
		if err != nil {
			return err
		}
		return engine.CompleteTx(ctx, tx, loaded)
	})
}

func (l *Loaded) note(problems ...string) {
	l.Problems = append(l.Problems, problems[:min(len(problems), maxProblems-len(l.Problems))]...)
}

// latestSQL selects the last row of each SKU in run $1, by the files' names and then by line.
const latestSQL = `SELECT DISTINCT ON (sku) sku, name, cents FROM nightlyimport_staged WHERE run = $1 ORDER BY sku, file DESC, line DESC`

func (im *Importer) summarize(ctx context.Context, job *engine.Job[Import], files *pipeline.Results[Loaded]) (s Summary, err error) {
	s.Files, s.Unreadable = files.Completed, files.Total()-files.Completed
	for dead, err := range files.DeadJobs(ctx) {
		if err != nil {
			return s, err
		}
		s.note(dead.Error)
	}
	for file, err := range files.All(ctx) {
		if err != nil {
			return s, err
		}
		s.Rows, s.Skipped = s.Rows+file.Value.Rows, s.Skipped+file.Value.Skipped
		s.note(file.Value.Problems...)
	}
	var products int
	err = im.Pool.QueryRow(ctx, `SELECT count(*), count(*) FILTER (WHERE old.sku IS NULL),
			count(*) FILTER (WHERE (old.name, old.cents) <> (staged.name, staged.cents))
		FROM (`+latestSQL+`) staged LEFT JOIN nightlyimport_products old USING (sku)`, job.RootID).Scan(&products, &s.New, &s.Changed)
	if err != nil {
		return s, err
	}
	s.Duplicates = s.Rows - products
	im.Logger.InfoContext(ctx, "the import waits for approval", "files", s.Files, "unreadable_files", s.Unreadable, "new", s.New,
		"changed", s.Changed, "duplicates", s.Duplicates, "skipped_rows", s.Skipped, "problems", strings.Join(s.Problems, "; "),
		"approve", fmt.Sprintf("coppice signal send %d approve", job.RootID))
	return s, nil
}

// publish returns the number of products that it added or changed.
func (im *Importer) publish(ctx context.Context, job *engine.Job[Import], in pipeline.Signal[Summary, engine.None]) (n int64, err error) {
	err = pgx.BeginFunc(ctx, im.Pool, func(tx pgx.Tx) error {
		// One run publishes at a time. Readers of the catalog do not wait.
		if _, err := tx.Exec(ctx, `LOCK TABLE nightlyimport_products IN SHARE ROW EXCLUSIVE MODE`); err != nil {
			return err
		}
		written, err := tx.Exec(ctx, `INSERT INTO nightlyimport_products AS old (sku, name, cents) `+latestSQL+`
			ON CONFLICT (sku) DO UPDATE SET name = excluded.name, cents = excluded.cents
			WHERE (old.name, old.cents) <> (excluded.name, excluded.cents)`, job.RootID)
		if err != nil {
			return err
		}
		var staged int // the rows of earlier runs go too, so that retrying one cannot bring old prices back
		err = tx.QueryRow(ctx, `WITH gone AS (DELETE FROM nightlyimport_staged WHERE run <= $1 RETURNING run)
			SELECT count(*) FROM gone WHERE run = $1`, job.RootID).Scan(&staged)
		if err != nil {
			return err
		}
		if staged != in.Input.Rows {
			return engine.Fatal(fmt.Errorf("%d rows were approved, but %d are staged: a later run was published, or a file was "+
				"loaded after the summary", in.Input.Rows, staged))
		}
		n = written.RowsAffected()
		return engine.CompleteTx(ctx, tx, n)
	})
	if err == nil {
		im.Logger.InfoContext(ctx, "published the import", "products", n)
	}
	return n, err
}
