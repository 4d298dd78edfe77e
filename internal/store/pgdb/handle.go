package pgdb

// Handle lets the public store.Store, which embeds it, give its DB to our other packages without exporting a name.
type Handle struct{ db *DB }

// NewHandle wraps db.
func NewHandle(db *DB) Handle { return Handle{db} }

func (h Handle) unwrap() *DB { return h.db }

// Of returns the DB of a *store.Store.
func Of(store interface{ unwrap() *DB }) *DB { return store.unwrap() }
