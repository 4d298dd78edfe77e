package store

import (
	"database/sql"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/pgdb"
)

// Tx is the caller's pgx or database/sql transaction. Create one with [PgxTx] or [SQLTx].
type Tx = pgdb.Tx

// PgxTx wraps a pgx transaction.
func PgxTx(tx pgx.Tx) Tx {
	return pgdb.PgxTx(tx)
}

// SQLTx wraps a database/sql transaction. Any PostgreSQL driver works, because arrays are sent as text.
func SQLTx(tx *sql.Tx) Tx {
	return pgdb.SQLTx(tx)
}
