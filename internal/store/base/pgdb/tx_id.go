package pgdb

import "context"

// TxID is the 64-bit id of a top-level transaction on its server.
type TxID int64

// TxIDExpr is the [TxID] of the current transaction, also within a savepoint.
const TxIDExpr = `pg_current_xact_id()::text::bigint`

// IDOf asks the server for the id of tx.
func IDOf(ctx context.Context, tx Tx) (id TxID, err error) {
	err = tx.query(ctx, `SELECT `+TxIDExpr, nil, ScanTxRow((*int64)(&id)))
	return id, err
}
