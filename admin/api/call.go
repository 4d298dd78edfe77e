package api

import (
	"context"
	"net/http"
	"time"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// call is an authorized request.
type call struct {
	Identity
	store   *store.Store // redacted, as are letters and db
	letters *dlq.Letters
	db      *pgdb.DB
	asOf    time.Time // see now; zero: not needed so far

	server  *server
	request *http.Request
	body    *body
	writer  http.ResponseWriter // for headers and streams
}

func (s *server) newCall(identity Identity, w http.ResponseWriter, r *http.Request) *call {
	st := s.config.Store
	return &call{Identity: identity, store: st, letters: dlq.New(st), db: pgdb.Of(st), server: s, request: r, writer: w}
}

// by returns the caller and the reason, for the audit log.
func (c *call) by(reason string) (store.By, error) {
	by := store.By{Actor: c.Actor, Reason: reason}
	return by, invalidAt("body.reason", by.Check())
}

// wake notifies the workers of queues, and the clients that wait for ended jobs. It ignores errors, because both also poll.
func (c *call) wake(ctx context.Context, queues []string, ended []tree.ID) {
	if len(queues) > 0 {
		c.server.work.Wake(queues) // also without notifications
		_ = c.store.Notify(ctx, queues)
	}
	if len(ended) > 0 {
		_ = c.store.NotifyEnded(ctx, ended)
	}
}

// cursorID returns the cursor of a list that is ordered by ID, or zero for its first page.
func cursorID[ID ~int64](p param.Page) (ID, error) {
	id, err := p.CursorID()
	if err != nil {
		return 0, problemBadCursor.at("query.cursor", err.Error())
	}
	return ID(id), nil
}

// nextCursor returns the key of a full page's last row, for lists that cannot tell whether more follow.
func nextCursor[Row any, Key comparable](rows []Row, p param.Page, key func(Row) Key) (next Key) {
	if len(rows) == p.Size() {
		next = key(rows[len(rows)-1])
	}
	return next
}
