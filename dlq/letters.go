package dlq

import (
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/twin"
	"github.com/coppicehq/coppice/store/storetype"
)

// Letters provides access to a store's dead-letter queue. It is safe for concurrent use.
type Letters struct {
	db *pgdb.DB
}

// Store is a *store.Store. It is an interface because package store imports this one, to return a [Bulk].
type Store interface{ sealed }

type sealed = pgdb.Store

// New returns a Letters for st, which must not be nil. It does not need to be closed.
func New(st Store) *Letters { return &Letters{db: pgdb.Of(st)} }

// By identifies the Actor of a change and the Reason for it, for the audit log. See [storetype.By].
type By = storetype.By

// MaxEntries is the maximum number of dead letter ids per call: 10,000.
const MaxEntries = deadletter.MaxRestoreEntries

// reporting returns a caller's progress function as one for the protocols' twin of its argument. Nil stays nil.
func reporting[Internal, Public any](progress func(Public)) func(Internal) {
	if progress == nil {
		return nil
	}
	return func(v Internal) { progress(twin.Of[Public](v)) }
}
