package migrations

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
)

// schemaVariable stands for the name of the schema in a migration file.
const schemaVariable = "${COPPICE_SCHEMA:-coppice}"

// script is a parsed migration file, with the schema filled in.
type script struct {
	up string
	// noTransaction means that the file must not run inside a transaction.
	noTransaction bool
}

// parse reads the Up section of a migration file and fills in the schema. It
// follows goose's rules for annotations and ENVSUB, but ignores the environment.
func parse(text, schema string) (script, error) {
	substitute := substitution(schema, "$")
	removeKnown := substitution("", "")

	var (
		parsed  script
		expand  bool
		started bool
		up      strings.Builder
	)
	for line := range strings.Lines(text) {
		switch annotation(line) {
		case "up":
			started = true
			continue
		case "down":
			return script{}, errors.New("a migration has no Down section")
		case "no transaction":
			parsed.noTransaction = true
			continue
		case "envsub on", "envsub off":
			expand = annotation(line) == "envsub on"
			continue
		}
		if !started {
			continue
		}
		if expand {
			// goose would silently remove a $tag$ or a $1.
			if strings.Contains(line, "$") && strings.Contains(removeKnown.Replace(line), "$") {
				return script{}, fmt.Errorf("a dollar sign meant for the server must be doubled in %q", line)
			}
			line = substitute.Replace(line)
		}
		up.WriteString(line)
	}
	parsed.up = strings.TrimSpace(up.String())
	return parsed, nil
}

// script parses the migration for a schema.
func (s source) script(schema string) (script, error) {
	parsed, err := parse(s.text, schema)
	if err != nil {
		return script{}, fmt.Errorf("parse %s: %w", s.name, err)
	}
	return parsed, nil
}

// annotation returns what follows "-- +goose" on line, in lower case, or the
// empty string if line is not an annotation.
func annotation(line string) string {
	rest, ok := strings.CutPrefix(line, "-- +goose ")
	if !ok {
		return ""
	}
	return strings.ToLower(strings.TrimSpace(rest))
}

// substitution replaces the schema's variable and escaped dollar signs, as goose does. It does not call goose's library for
// that, whose API differs between the versions that an application's goose may require.
func substitution(schema, dollar string) *strings.Replacer {
	name := strings.ReplaceAll(schema, `"`, `""`)
	return strings.NewReplacer(
		`'"`+schemaVariable, `'"`+strings.ReplaceAll(name, `'`, `''`), // at the start of a string literal
		schemaVariable, name,
		`\\`, `\\`,
		`\$`, dollar,
		`$$`, dollar,
	)
}

// gooseFile writes s as a migration file for goose, without ENVSUB.
//
// The section is one statement block, sent to the server as a whole. goose finds
// the end of a statement by looking at its last line, and a schema name with "--"
// or ";" in it would mislead it. A file outside a transaction must be sent statement
// by statement, and keeps its own blocks.
func (s script) gooseFile() string {
	if s.noTransaction {
		return "-- +goose NO TRANSACTION\n-- +goose Up\n" + s.up + "\n"
	}
	return "-- +goose Up\n" + block(lockTimeout+s.up)
}

// block wraps a section into one goose statement block, in place of its own.
func block(section string) string {
	return "-- +goose StatementBegin\n" + withoutBlocks(section) + "\n-- +goose StatementEnd\n"
}

// withoutBlocks returns section without the annotations that begin and end a
// statement block.
func withoutBlocks(section string) string {
	var b strings.Builder
	for line := range strings.Lines(section) {
		if a := annotation(line); a != "statementbegin" && a != "statementend" {
			b.WriteString(line)
		}
	}
	return b.String()
}

// rendered is the migration files with one schema filled in.
type rendered struct {
	files  fs.FS
	schema string
	// inTransaction names the migrations whose indexes are not to be built concurrently.
	inTransaction []string
}

// Open opens a migration as goose should read it, or a folder unchanged.
func (r rendered) Open(name string) (fs.File, error) {
	file, err := r.files.Open(name)
	if err != nil || !strings.HasSuffix(name, ".sql") {
		return file, err
	}
	text, err := io.ReadAll(file)
	if err != nil {
		return nil, err
	}
	parsed, err := source{name: name, text: string(text)}.script(r.schema)
	if err != nil {
		return nil, err
	}
	if slices.Contains(r.inTransaction, name) {
		parsed = script{up: inTransaction(parsed.up, r.schema)}
	}
	return renderedFile{File: file, text: strings.NewReader(parsed.gooseFile())}, nil
}

// renderedFile is a file of [rendered]: the embedded one with different content.
type renderedFile struct {
	fs.File
	text io.Reader
}

// Read reads the rendered text.
func (f renderedFile) Read(p []byte) (int, error) { return f.text.Read(p) }
