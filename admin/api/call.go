package api

import (
	"net/http"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/store"
)

// call is an authorized request.
type call struct {
	Identity
	store   *store.Store // redacted, as are letters and db
	letters *dlq.Letters
	db      *pgdb.DB

	server  *server
	request *http.Request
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
