package migrations

import (
	"cmp"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"fmt"
	"io/fs"
	"slices"
	"sync"

	"github.com/pressly/goose/v3"
)

//go:embed *.sql
var embedded embed.FS

// source is one migration as it is embedded.
type source struct {
	version int64
	name    string // the file's name
	text    string // as written, placeholders and all
}

// sources returns every migration in files, in ascending order of version.
//
// It panics if a file cannot be read or has no version in its name, which only a
// mistake in this package can cause and its tests would catch.
func sources(files fs.FS) []source {
	names, err := fs.Glob(files, "*.sql")
	if err != nil {
		panic(fmt.Sprintf("migrations: list the embedded files: %v", err))
	}
	all := make([]source, 0, len(names))
	for _, name := range names {
		version, err := goose.NumericComponent(name)
		if err != nil {
			panic(fmt.Sprintf("migrations: version of %s: %v", name, err))
		}
		text, err := fs.ReadFile(files, name)
		if err != nil {
			panic(fmt.Sprintf("migrations: read %s: %v", name, err))
		}
		all = append(all, source{version: version, name: name, text: string(text)})
	}
	slices.SortFunc(all, func(a, b source) int { return cmp.Compare(a.version, b.version) })
	return all
}

// Latest returns the version of the newest migration: the one that this build of
// Coppice needs. It is also the program's version when a newer schema names the
// oldest program that can use it.
func Latest() int64 { return latestEmbedded() }

var latestEmbedded = sync.OnceValue(func() int64 { return latest(embedded) }) //nolint:gochecknoglobals // reads every file

func latest(files fs.FS) int64 {
	all := sources(files)
	return all[len(all)-1].version
}

// Hash returns a hexadecimal digest of the names and contents of all migrations, and of the schema.
// Two builds with the same hash create the same tables, so it can name a template
// database that tests are cloned from.
func Hash() string {
	digest := sha256.New()
	for _, s := range sources(embedded) {
		// The lengths keep "ab" + "c" apart from "a" + "bc". A hash never fails to write.
		fmt.Fprintf(digest, "%d %s %d %s\n", len(s.name), s.name, len(s.text), s.text)
	}
	fmt.Fprint(digest, creationSQL(DefaultSchema))
	return hex.EncodeToString(digest.Sum(nil))
}
