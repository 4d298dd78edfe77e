package enqueue

import "github.com/coppicehq/coppice/internal/store/base/pgdb"

// ColumnNames lists the columns that an insert writes.
func ColumnNames() []string { return pgdb.Column(jobColumns, func(c column) string { return c.name }) }

// ReplaceSQL returns the statement that replaces jobs.
func ReplaceSQL() string { return replaceSQL() }
