package migrations

import (
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/jackc/pgx/v5"
)

// DefaultSchema is the schema that Coppice uses where none is named.
const DefaultSchema = "coppice"

// maxSchemaBytes is the longest name PostgreSQL keeps (NAMEDATALEN - 1). The
// server silently truncates a longer one, so two names could collide.
const maxSchemaBytes = 63

// ErrSchemaName is wrapped by every error about an invalid schema name.
var ErrSchemaName = errors.New("invalid schema name")

// ValidSchema returns an error that wraps [ErrSchemaName] unless name can be used as
// Coppice's schema. A name has 1 to 63 bytes and is taken literally, including capitals,
// spaces, quotes and non-ASCII letters. It must not contain control characters (NUL, line
// breaks) or invalid UTF-8, or begin with pg_, which the server reserves.
func ValidSchema(name string) error {
	invalid := func(why string) error { return fmt.Errorf("%w %q: %s", ErrSchemaName, name, why) }
	switch {
	case name == "":
		return invalid("it is empty")
	case len(name) > maxSchemaBytes:
		return invalid(fmt.Sprintf("it has %d bytes, and PostgreSQL's limit is %d", len(name), maxSchemaBytes))
	case !utf8.ValidString(name):
		return invalid("it is not valid UTF-8")
	case strings.ContainsFunc(name, unicode.IsControl):
		return invalid("it contains a control character")
	case strings.HasPrefix(name, "pg_"):
		return invalid("PostgreSQL reserves the prefix pg_")
	}
	return nil
}

// quote returns name as a quoted SQL identifier.
func quote(name string) string { return pgx.Identifier{name}.Sanitize() }

// versionTable returns the quoted, schema-qualified name of the table that goose
// keeps its versions in.
func versionTable(schema string) string {
	return pgx.Identifier{schema, "goose_db_version"}.Sanitize()
}
