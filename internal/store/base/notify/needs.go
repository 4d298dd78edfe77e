package notify

import (
	"sync"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// releasers holds the functions of [OnNeeds], each with its database and schema. It belongs to the process, because a scheduler and a
// worker need not share a client.
var releasers sync.Map //nolint:gochecknoglobals // see above

// needsChannel is notified by the trigger wake_releasers.
func needsChannel(db *pgdb.DB) string { return channelName(db, "coppice_needs") }

func needsTopic(db *pgdb.DB) string {
	return db.Pool().Config().ConnConfig.Database + " " + db.Schema()
}

// OnNeeds calls wake, which must not block, when any listener of this process hears that steps with needs must be examined. A scheduler
// thus needs no connection of its own.
func OnNeeds(db *pgdb.DB, wake func()) (stop func()) {
	releasers.Store(&wake, needsTopic(db))
	return func() { releasers.Delete(&wake) }
}

func needsHandler(db *pgdb.DB) func(string) {
	own := needsTopic(db)
	return func(string) {
		for wake, topic := range releasers.Range {
			if topic == own {
				(*wake.(*func()))()
			}
		}
	}
}
