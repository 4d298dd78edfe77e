// Command cmd creates albums from the folders of some source code, removes every other one, lets a worker
// clean up, and prints what is left. It works in a temporary folder, which it removes at the end.
//
//	go run ./examples/cleanupjournal/cmd              # albums of generated files, on a private PostgreSQL
//	go run ./examples/cleanupjournal/cmd ~/src/project
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/internal/demo/sample"
	"github.com/coppicehq/coppice/internal/tests/compat/testdata/0.6.0/programs/examples/cleanupjournal"
	"github.com/coppicehq/coppice/internal/tests/compat/testdata/0.6.0/programs/examples/internal/exampledb"
	"github.com/coppicehq/coppice/tree"
)

// maxAlbums limits the albums created.
const maxAlbums = 40

func main() {
	from := ""
	if len(os.Args) > 1 {
		from = os.Args[1]
	}
	exampledb.Main("cleanupjournal", func(ctx context.Context) error { return run(ctx, from) })
}

func run(ctx context.Context, from string) (err error) {
	if from == "" {
		if from, err = sample.Create(ctx, "cleanupjournal-", 0); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(from)) }() //nolint:gosec // the folder is one that this program made
	}
	folder, err := os.MkdirTemp("", "albums")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(folder)) }()
	return exampledb.With(ctx, func(pool *pgxpool.Pool, schema string) error {
		library, handlers := &cleanupjournal.Library{Folder: folder, Pool: pool}, engine.NewRegistry()
		if err := errors.Join(library.Prepare(ctx), library.Register(handlers)); err != nil {
			return err
		}
		ready := make(chan struct{})
		svc, err := service.New(service.Config{
			Pool: pool, Migrate: true, Handlers: handlers, Client: engine.ClientConfig{Schema: schema},
			Worker: engine.WorkerConfig{Middleware: []engine.Middleware{after(ready)}},
		})
		if err != nil {
			return err
		}
		return svc.Run(ctx, func(ctx context.Context) error { return clean(ctx, svc.Client(), library, from, ready) })
	})
}

// after delays every attempt until the channel is closed, so that the example can recreate an album before its cleanup.
func after(open <-chan struct{}) engine.Middleware {
	return func(next engine.Next) engine.Next {
		return func(ctx context.Context, job *engine.JobInfo) error {
			select {
			case <-open:
				return next(ctx, job)
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}
}

// clean creates the albums, removes every other one, closes ready, and waits for the cleanups.
func clean(ctx context.Context, client *engine.Client, library *cleanupjournal.Library, from string, ready chan<- struct{}) error {
	albums, err := fill(ctx, library, from)
	if err != nil {
		return err
	}
	var jobs []tree.ID
	for i, album := range albums {
		if i%2 == 0 {
			id, err := library.Remove(ctx, client, album)
			if err != nil {
				return err
			}
			jobs = append(jobs, id)
		}
	}
	// Recreate the first removed album before its cleanup runs, so that the cleanup is skipped.
	if err := library.Add(ctx, albums[0], map[string][]byte{"cover.txt": []byte("again")}); err != nil {
		return err
	}
	close(ready)
	removed, skipped := 0, 0
	for _, id := range jobs {
		n, err := engine.Wait[int](ctx, client, id)
		var obsolete *engine.SkippedError
		switch {
		case errors.As(err, &obsolete):
			skipped++
			fmt.Printf("job %d skipped: %s\n", id, obsolete.Why)
		case err != nil:
			return err
		}
		removed += n
	}
	left, err := os.ReadDir(library.Folder)
	if err != nil {
		return err
	}
	fmt.Printf("%d albums, %d removed with %d files and folders, %d cleanup skipped; %d folders are left\n",
		len(albums), len(jobs), removed, skipped, len(left))
	_, err = library.Pool.Exec(ctx, `DROP TABLE cleanupjournal_albums`)
	return err
}

// fill creates an album from the files directly in each subfolder of from.
func fill(ctx context.Context, library *cleanupjournal.Library, from string) (albums []string, err error) {
	folders, err := os.ReadDir(from)
	if err != nil {
		return nil, err
	}
	for _, folder := range folders {
		if !folder.IsDir() || strings.HasPrefix(folder.Name(), ".") || len(albums) == maxAlbums {
			continue
		}
		entries, err := os.ReadDir(filepath.Join(from, folder.Name()))
		if err != nil {
			return nil, err
		}
		files := map[string][]byte{}
		for _, e := range entries {
			if e.Type().IsRegular() {
				content, err := os.ReadFile(filepath.Join(from, folder.Name(), e.Name())) //nolint:gosec // the user's own files
				if err != nil {
					return nil, err
				}
				files[e.Name()] = content
			}
		}
		if len(files) == 0 {
			continue
		}
		if err := library.Add(ctx, folder.Name(), files); err != nil {
			return nil, err
		}
		albums = append(albums, folder.Name())
	}
	if len(albums) == 0 {
		return nil, fmt.Errorf("%s has no folders with files", from)
	}
	return albums, nil
}
