package migrations

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// The values of [FileOptions.Tool].
const (
	toolGolangMigrate = "golang-migrate"
	toolGoose         = "goose"
)

// ErrUnknownTool is wrapped by the error that [WriteFiles] returns for a tool that it does not support.
var ErrUnknownTool = errors.New("unknown migration tool")

// FileOptions describes the migration that [WriteFiles] writes.
type FileOptions struct {
	// Tool is "golang-migrate" or "goose".
	Tool string
	// Schema is the schema of Coppice's tables. Empty means [DefaultSchema].
	Schema string
	// From is the oldest version that the migration can upgrade, which makes it shorter. Zero means any version. If the folder
	// already has files from WriteFiles, the upgrade continues from those.
	From int64
}

// WriteFiles adds one migration to an application's own folder of migrations, and returns the paths of the new files. It
// installs Coppice's tables in a new database, and upgrades them in one that has them. Nothing is written if the folder already reaches [Latest].
// The migration is numbered after the folder's last, in the same style. No file is overwritten, and a missing folder is created.
//
// The migration skips the versions that a database already has, so it can run again after a failure, or after [Migrator.Up].
// Unlike Up, an upgrade blocks writes to a table while it indexes it, so run Up first if the tables are large.
// Like Up, it refuses an upgrade that needs a stop while workers are running.
// Reverting it uninstalls Coppice if no job, schedule or record of once-only work is stored, and otherwise fails.
//
// Errors: a wrapped [ErrUnknownTool], [ErrSchemaName] or [ErrUnknownVersion]; the folder has another tool's files, or cannot
// be read or written.
func WriteFiles(folder string, options FileOptions) ([]string, error) {
	if options.Schema == "" {
		options.Schema = DefaultSchema
	}
	if err := options.check(); err != nil {
		return nil, err
	}
	found, err := readFolder(folder, options)
	if err != nil {
		return nil, err
	}
	if found.version > 0 {
		if options.From > found.version {
			return nil, fmt.Errorf("cannot upgrade from version %d: the files in %s bring a new database only to version %d",
				options.From, folder, found.version)
		}
		options.From = found.version
	}
	if found.version >= Latest() {
		return nil, nil
	}
	options.From = max(options.From, 1) // the installation takes the place of the first migration
	files, err := toolMigration{FileOptions: options, number: found.nextNumber(time.Now()), previous: found.lastNumber()}.render()
	if err != nil {
		return nil, err
	}
	return createFiles(folder, files)
}

func (o FileOptions) check() error {
	if o.Tool != toolGolangMigrate && o.Tool != toolGoose {
		return fmt.Errorf("%w %q: expected %s or %s", ErrUnknownTool, o.Tool, toolGolangMigrate, toolGoose)
	}
	if err := ValidSchema(o.Schema); err != nil || o.From == 0 {
		return err
	}
	return checkKnown(embedded, o.From)
}

// toolFile is a file for an application's migration tool.
type toolFile struct {
	name, text string
}

// render returns the files of the migration.
func (o toolMigration) render() ([]toolFile, error) {
	up, down, err := o.statements()
	if err != nil {
		return nil, err
	}
	header := fmt.Sprintf(fileHeader, o.Schema, Latest()) + "\n"
	header += "-- It installs the tables if they are missing.\n"
	header += fmt.Sprintf("-- It upgrades from version %d or later, in a transaction for each version, and can run again after a failure.\n", o.From)
	header += "-- Reverting it uninstalls Coppice if no job is stored, and otherwise fails.\n"
	if o.Tool == toolGoose {
		header += "-- +goose NO TRANSACTION\n"
		return []toolFile{{o.name() + ".sql", header + gooseSection("Up", up...) + gooseSection("Down", down)}}, nil
	}
	// golang-migrate sends a file as one query, which is an implicit transaction. This pair commits it, and the next begins.
	// A failure within an explicit transaction would leave the session unable to release the tool's advisory lock.
	const commit = "\nBEGIN; COMMIT;\n\n"
	return []toolFile{
		{o.name() + ".up.sql", header + strings.Join(up, commit) + "\n"},
		{o.name() + ".down.sql", header + down + "\n"},
	}, nil
}

func gooseSection(name string, statements ...string) string {
	var b strings.Builder
	b.WriteString("\n-- +goose " + name + "\n")
	for _, statement := range statements {
		b.WriteString("-- +goose StatementBegin\n" + statement + "\n-- +goose StatementEnd\n")
	}
	return b.String()
}

// createFiles creates all of the files or none.
func createFiles(folder string, files []toolFile) ([]string, error) {
	if err := os.MkdirAll(folder, 0o755); err != nil { //nolint:gosec // source code, which others read
		return nil, err
	}
	var paths []string
	for _, f := range files {
		path := filepath.Join(folder, f.name)
		file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644) //nolint:gosec // source code, in the caller's folder
		if err == nil {
			paths = append(paths, path)
			_, err = file.WriteString(f.text)
			err = errors.Join(err, file.Close())
		}
		if err != nil {
			for _, created := range paths {
				err = errors.Join(err, os.Remove(created))
			}
			return nil, err
		}
	}
	return paths, nil
}
