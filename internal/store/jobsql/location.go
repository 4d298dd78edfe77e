package jobsql

import "github.com/jackc/pgx/v5/pgtype"

// Location is where a row's version was stored when it was read: its ctid. It saves an index lookup, but is only a
// hint, since any update moves the row. The zero value means unknown.
type Location struct {
	page uint32
	item uint16 // from 1
}

// ScanTID implements pgtype.TIDScanner.
func (l *Location) ScanTID(tid pgtype.TID) error {
	l.page, l.item = tid.BlockNumber, tid.OffsetNumber
	return nil
}

// Scan implements sql.Scanner, for every driver: lib/pq returns bytes, which pgtype.TID does not accept.
func (l *Location) Scan(src any) error {
	if text, ok := src.([]byte); ok {
		src = string(text)
	}
	var tid pgtype.TID
	if err := tid.Scan(src); err != nil {
		return err
	}
	return l.ScanTID(tid)
}

// TID returns the location as a parameter, which is NULL if it is unknown.
func TID(l Location) pgtype.TID {
	return pgtype.TID{BlockNumber: l.page, OffsetNumber: l.item, Valid: l.item != 0}
}
