package retention

import (
	"sync/atomic"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
)

// passObserver is the state of a [pgdb.DB] that holds the function given to [ObservePasses].
type passObserver struct {
	atomic.Pointer[func(storetype.Pass)]
}

// ObservePasses has f called by [ReportPass]. f must not block.
func ObservePasses(db *pgdb.DB, f func(storetype.Pass)) {
	pgdb.SharedStateOf[passObserver](db).Store(&f)
}

// ReportPass gives a finished pass to the observer of db, if there is one.
func ReportPass(db *pgdb.DB, p storetype.Pass) {
	if f := pgdb.SharedStateOf[passObserver](db).Load(); f != nil {
		(*f)(p)
	}
}
