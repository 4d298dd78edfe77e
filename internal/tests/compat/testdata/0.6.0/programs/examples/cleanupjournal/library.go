package cleanupjournal

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

// maxAttempts is higher than the default of ten, because a cleanup that gives up leaves files behind.
const maxAttempts = 100

// Library is a folder with a subfolder for each album, and a table that lists the albums.
type Library struct {
	Folder string
	Pool   *pgxpool.Pool
}

// Prepare creates the table. Its name is specific to this example, because the program drops it at the end,
// in whichever database it was given.
func (l *Library) Prepare(ctx context.Context) error {
	_, err := l.Pool.Exec(ctx, `CREATE TABLE IF NOT EXISTS cleanupjournal_albums (name text PRIMARY KEY)`)
	return err
}

// Has reports whether the album exists.
func (l *Library) Has(ctx context.Context, album string) (exists bool, err error) {
	err = l.Pool.QueryRow(ctx, `SELECT EXISTS (SELECT FROM cleanupjournal_albums WHERE name = $1)`, album).Scan(&exists)
	return exists, err
}

// Add creates an album from files, given by name. The row is inserted last, so a visible album is complete.
func (l *Library) Add(ctx context.Context, album string, files map[string][]byte) error {
	if !filepath.IsLocal(album) || filepath.Base(album) != album {
		return fmt.Errorf("cleanupjournal: invalid album name %q", album)
	}
	for name, content := range files {
		path := filepath.Join(l.Folder, album, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
			return err
		}
		if err := os.WriteFile(path, content, 0o600); err != nil {
			return err
		}
	}
	_, err := l.Pool.Exec(ctx, `INSERT INTO cleanupjournal_albums (name) VALUES ($1) ON CONFLICT DO NOTHING`, album)
	return err
}

// Remove removes an album: its row now, and its files later in a job. The job is inserted first, in the same
// transaction. If that fails, the album remains. Once the transaction has committed, the files will be removed
// even if this process crashes.
func (l *Library) Remove(ctx context.Context, client *engine.Client, album string) (tree.ID, error) {
	cleanup, err := l.plan(album)
	if err != nil {
		return 0, fmt.Errorf("cleanupjournal: plan the removal of %s: %w", album, err)
	}
	var receipt engine.Receipt
	err = pgx.BeginFunc(ctx, l.Pool, func(tx pgx.Tx) error {
		var err error
		if receipt, err = client.InTx(tx).Insert(ctx, tree.New(cleanup, tree.MaxAttempts(maxAttempts))); err != nil {
			return err
		}
		_, err = tx.Exec(ctx, `DELETE FROM cleanupjournal_albums WHERE name = $1`, album)
		return err
	})
	if err != nil {
		return 0, fmt.Errorf("cleanupjournal: remove %s: %w", album, err)
	}
	return receipt.ID, nil
}
