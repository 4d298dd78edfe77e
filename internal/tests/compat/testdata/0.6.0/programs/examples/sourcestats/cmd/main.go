// Command cmd counts a folder of source code as a tree of jobs, prints the report, and checks it against a plain
// walk of the same files.
//
//	go run ./examples/sourcestats/cmd                    # Go's source or generated files, on a private PostgreSQL
//	go run ./examples/sourcestats/cmd -files 500 ~/src
//	COPPICE_DATABASE_URL=postgres://... go run ./examples/sourcestats/cmd -json .
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/internal/demo/sample"
	"github.com/coppicehq/coppice/internal/tests/compat/testdata/0.6.0/programs/examples/internal/exampledb"
	"github.com/coppicehq/coppice/internal/tests/compat/testdata/0.6.0/programs/examples/sourcestats"
	"github.com/coppicehq/coppice/tree"
)

func main() {
	files := flag.Int("files", 0, "maximum number of files to count")
	asJSON := flag.Bool("json", false, "print the report as JSON")
	flag.Parse()
	exampledb.Main("sourcestats", func(ctx context.Context) error { return run(ctx, flag.Arg(0), *files, *asJSON) })
}

func run(ctx context.Context, root string, files int, asJSON bool) (err error) {
	if root == "" {
		root, _ = sourcestats.DefaultRoot(ctx) // empty without Go's source
	}
	if root == "" {
		if root, err = sample.Create(ctx, "sourcestats-", files); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(root)) }()
	}
	var report sourcestats.Report
	err = exampledb.With(ctx, func(pool *pgxpool.Pool, schema string) (err error) {
		report, err = count(ctx, pool, schema, root, files)
		return err
	})
	if err != nil {
		return err
	}
	if asJSON {
		err = json.NewEncoder(os.Stdout).Encode(report)
	} else {
		err = report.Text(os.Stdout)
	}
	if err != nil {
		return err
	}
	want, err := sourcestats.Walk(root, files)
	if err != nil {
		return err
	}
	if err := sourcestats.Verify(report.FolderStats, want); err != nil {
		return fmt.Errorf("a plain walk of the same files disagrees: %w", err)
	}
	fmt.Fprintln(os.Stderr, "a plain walk of the same files agrees")
	return nil
}

// count runs the tree of jobs in the schema, which it migrates first.
func count(ctx context.Context, pool *pgxpool.Pool, schema, root string, files int) (report sourcestats.Report, err error) {
	handlers := engine.NewRegistry()
	if err := sourcestats.Register(handlers); err != nil {
		return report, err
	}
	svc, err := service.New(service.Config{Pool: pool, Migrate: true, Handlers: handlers, Client: engine.ClientConfig{Schema: schema}})
	if err != nil {
		return report, err
	}
	err = svc.Run(ctx, func(ctx context.Context) (err error) {
		report, err = sourcestats.Count(ctx, svc.Client(), sourcestats.RunConfig{
			Root:  root,
			Files: files,
			Inserted: func(id tree.ID, counts sourcestats.Counts) {
				fmt.Fprintf(os.Stderr, "tree %d: %d files in %d folders\n", id, counts.Files, counts.Folders)
			},
		})
		return err
	})
	return report, err
}
