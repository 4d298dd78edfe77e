package testdb

import (
	"context"
	"regexp"

	"github.com/jackc/pgx/v5/pgxpool"
)

// ExecScript runs a script of printed migrations until its first error. As in psql, each concurrent index statement is
// sent alone, because several statements in one message form a transaction.
func ExecScript(ctx context.Context, pool *pgxpool.Pool, script string) error {
	var parts []string
	from := 0
	for _, at := range regexp.MustCompile(`(?ms)^(CREATE|CREATE UNIQUE|DROP) INDEX CONCURRENTLY.*?;$`).FindAllStringIndex(script, -1) {
		parts, from = append(parts, script[from:at[0]], script[at[0]:at[1]]), at[1]
	}
	for _, part := range append(parts, script[from:]) {
		if _, err := pool.Exec(ctx, part); err != nil {
			return err
		}
	}
	return nil
}
