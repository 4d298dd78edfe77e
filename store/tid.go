package store

import "github.com/jackc/pgx/v5/pgtype"

// scannedTID is a row's ctid, readable through every driver: lib/pq returns bytes, which pgtype.TID does not accept.
type scannedTID struct{ pgtype.TID }

// Scan implements sql.Scanner.
func (t *scannedTID) Scan(src any) error {
	if text, ok := src.([]byte); ok {
		src = string(text)
	}
	return t.TID.Scan(src)
}
