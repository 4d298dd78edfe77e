package settle

import "github.com/coppicehq/coppice/internal/store/pgdb"

// ASCII returns e with its texts escaped to ASCII, which every database encoding accepts, and reports whether anything
// changed. Result remains equivalent JSON.
func (e Outcome) ASCII() (plain Outcome, changed bool) {
	plain = e
	if e.Result != nil {
		plain.Result = []byte(pgdb.EscapeNonASCII(string(e.Result)))
	}
	plain.Error, plain.Stack, plain.Circuit = pgdb.EscapeNonASCII(e.Error), pgdb.EscapeNonASCII(e.Stack), pgdb.EscapeNonASCII(e.Circuit)
	return plain, len(plain.Result) != len(e.Result) || plain.Error != e.Error || plain.Stack != e.Stack || plain.Circuit != e.Circuit
}
