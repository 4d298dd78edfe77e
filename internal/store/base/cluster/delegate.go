package cluster

import (
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"sync"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

//go:embed delegate.sql
var functionsSQL string

// installFunctions creates or replaces the catalog's functions, in one transaction.
func installFunctions(ctx context.Context, db *pgdb.DB) error {
	err := pgx.BeginFunc(ctx, db.Pool(), func(tx pgx.Tx) error {
		tenants, tenantType := SQL(db, "{c}.tenants"), ""
		if err := tx.QueryRow(ctx, distributionSQL, tenants).Scan(nil, &tenantType, nil); err != nil {
			return err
		}
		_, err := tx.Exec(ctx, db.SQLWith(functionsSQL, "{c}", SQL(db, "{c}"), "{tenant}", tenantType, "{number}", db.SQL(localNumberSQL),
			"{tenants}", pgdb.QuoteLiteral(tenants), "{run}", pgdb.QuoteLiteral(SQL(db, "{c}._run"))))
		return err
	})
	if err != nil {
		return fmt.Errorf("install the delegated insert: %w", err)
	}
	return nil
}

// delegate returns a Tx whose statements Citus runs on a tenant's node, as part of tx. They fail unless all reach the node with
// that number, or if it is 0, the same node: ids from one must never be written to another.
func delegate(db *pgdb.DB, tx pgdb.Tx, tenant string, number int) pgdb.Tx {
	call := SQL(db, `SELECT {c}._delegate($1, $2::integer, $3::text, $4::text[])::text`)
	return pgdb.Relay(tx, func(ctx context.Context, text string, args []*string) ([]string, error) {
		var raw []byte
		if err := pgdb.QueryTx(ctx, tx, call, []any{tenant, number, asTemplate(text), args}, pgdb.ScanTxRow(&raw)); err != nil {
			return nil, err
		}
		var result struct {
			Node int      `json:"node"`
			Rows []string `json:"rows"`
		}
		if err := json.Unmarshal(raw, &result); err != nil {
			return nil, err
		}
		number = result.Node
		return result.Rows, nil
	})
}

// parameterOrQuoted matches a parameter, or text in which a dollar sign does not begin one.
var parameterOrQuoted = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\$\d+|"[^"]*"|'[^']*'|--.*`) })

// asTemplate returns a statement as a template for SQL's format function, which inserts the parameters as literals.
func asTemplate(statement string) string {
	return parameterOrQuoted().ReplaceAllStringFunc(strings.ReplaceAll(statement, "%", "%%"), func(match string) string {
		if number, ok := strings.CutPrefix(match, "$"); ok {
			return "%" + number + "$L"
		}
		return match
	})
}
