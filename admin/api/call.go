package api

import (
	"net/http"
	"strings"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store"
)

// call is an authorized request.
type call struct {
	Identity
	store *store.Store // redacted, as are letters and db
	db    *pgdb.DB
	ops   *ops.Session

	evaluation view.Evaluation // of an action's filter

	cannotFailTrees bool // the action neither ends, revives nor moves jobs, so the queues of failure jobs do not matter

	server  *server
	request *http.Request
	body    *body
	writer  http.ResponseWriter // for headers and streams
}

func (s *server) newCall(identity Identity, w http.ResponseWriter, r *http.Request) *call {
	st := s.config.Store
	c := &call{Identity: identity, store: st, db: pgdb.Of(st), server: s, request: r, writer: w}
	// Completing a prefix would reveal the fingerprints of other queues. Remote workers are woken also without notifications.
	c.ops = &ops.Session{Store: st, ExactFingerprints: c.limited(), OnWake: s.work.Wake}
	if c.limited() {
		c.ops.Scope = c.Queues
	}
	return c
}

// by returns the caller and the reason, for the audit log.
func (c *call) by(reason string) (store.By, error) {
	by := store.By{Actor: c.Actor, Reason: reason}
	return by, invalidAt("body.reason", by.Check())
}

// begin prepares c.ops for an action.
func (c *call) begin(in param.Action) (err error) {
	c.ops.Owner, c.ops.DryRun, c.ops.SkipPreview = c.owner(), in.DryRun, !in.DryRun
	c.ops.AcceptsPartial = c.request.Header.Get(acceptPartialHeader) == "true"
	c.ops.By, err = c.by(in.Reason)
	return err
}

// cursorID returns the cursor of a list that is ordered by ID, or zero for its first page.
func cursorID[ID ~int64](p param.Page) (ID, error) {
	id, err := p.CursorID()
	if err != nil {
		return 0, problemBadCursor.at("query.cursor", err.Error())
	}
	return ID(id), nil
}

// spanningCursor is cursorID for a list that may span nodes, and then continues at the cursor of an [ops.Page].
func spanningCursor[ID ~int64](p param.Page) (id ID, cursor string, err error) {
	if strings.Contains(p.Cursor, ":") {
		return 0, p.Cursor, nil
	}
	id, err = cursorID[ID](p)
	return id, "", err
}

// nextCursor returns the key of a full page's last row, for lists that cannot tell whether more follow.
func nextCursor[Row any, Key comparable](rows []Row, p param.Page, key func(Row) Key) (next Key) {
	if len(rows) == p.Size() {
		next = key(rows[len(rows)-1])
	}
	return next
}
