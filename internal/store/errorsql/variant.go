// Package errorsql builds the SQL that reads the errors of dead letters d: their text, status codes and variants, and random samples.
package errorsql

import (
	sq "github.com/Masterminds/squirrel"

	"github.com/coppicehq/coppice/internal/util/cause"
)

// Status is [cause.Status] of d.error.
func Status() sq.Sqlizer {
	return sq.Expr(`coalesce(substring(substring(d.error FROM ?::text) FROM ?::text), '')`, cause.StatusContext, cause.StatusCode)
}

// HasVariant is the condition that d.error has a variant. It hashes the bytes that the connection would receive.
func HasVariant(v *cause.Variant) sq.Sqlizer {
	after := sq.Expr("d.error")
	if v.Anchor != "" {
		after = sq.Expr(`array_to_string((regexp_split_to_array(d.error, ?::text))[?::integer:], ?::text)`,
			v.AnchorPattern(), v.Occurrence+1, v.Anchor)
	}
	return sq.ConcatExpr(`starts_with(encode(sha256(convert_to(coalesce(substring(`, after,
		sq.Expr(` FROM ?::text), ''), pg_client_encoding())), 'hex'), ?::text)`, v.ValuePattern(), v.Hash))
}
