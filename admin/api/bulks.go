package api

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/backoff"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
)

func (s *server) bulkRoutes() {
	register(s, operation{
		ID: "listBulks", Method: http.MethodGet, Path: "/bulks", Nodes: allNodes, Roles: readers, Scoped: true,
		Summary:     "List bulk operations",
		Description: "Newest first. A caller that is limited to queues sees only its own, so a page may be short although another follows.",
	}, listBulks)
	register(s, operation{
		ID: "getBulk", Method: http.MethodGet, Path: "/bulks/{id}", Nodes: allNodes,
		Roles: readers, Scoped: true, Summary: "Get a bulk operation",
	}, getBulk)
	register(s, operation{
		ID: "pauseBulk", Method: http.MethodPost, Path: "/bulks/{id}/pause", Nodes: allNodes, Roles: operators, Scoped: true,
		Summary: "Pause a bulk operation",
	}, changeBulk(bulk.Pause))
	register(s, operation{
		ID: "resumeBulk", Method: http.MethodPost, Path: "/bulks/{id}/resume", Nodes: allNodes, Roles: operators, Scoped: true,
		Summary: "Resume a bulk operation", Description: "This server then runs it, even if it was not paused.",
	}, resumeBulk)
	register(s, operation{
		ID: "cancelBulk", Method: http.MethodPost, Path: "/bulks/{id}/cancel", Nodes: allNodes, Roles: operators, Scoped: true,
		Summary: "Cancel a bulk operation", Description: "The work that it has done is not undone.",
	}, cancelBulk)
}

type bulkList struct {
	Bulks []view.Bulk    `json:"bulks"`
	Next  dlqtype.BulkID `json:"next" doc:"The cursor of the next page, or 0."`
}

func listBulks(ctx context.Context, c *call, in *param.Page) (out bulkList, err error) {
	before, err := cursorID[dlqtype.BulkID](*in)
	if err != nil {
		return out, err
	}
	bulks, err := c.ops.Bulks(ctx, before, in.Size())
	if err == nil && c.server.countOutcomes(ctx, bulks...) {
		bulks, err = c.ops.Bulks(ctx, before, in.Size())
	}
	if err != nil {
		return out, err
	}
	out.Next = nextCursor(bulks, *in, func(b bulk.Bulk) dlqtype.BulkID { return b.ID })
	out.Bulks, err = c.bulkViews(ctx, slices.DeleteFunc(bulks, func(b bulk.Bulk) bool { return !c.allowsBulk(b) })...)
	return out, err
}

// allowsBulk reports whether the caller may see and control a bulk operation. If it is limited to queues, that needs an
// operation of its own that is pinned to them, as deadSelection does.
func (c *call) allowsBulk(b bulk.Bulk) bool {
	if !c.limited() {
		return true
	}
	if b.Owner != c.owner() {
		return false
	}
	if b.Rerun != nil {
		return b.Rerun.Queues != nil && c.checkQueues(b.Rerun.Queues...) == nil
	}
	if b.Live != nil { // selectJobs always names the jobs
		return b.Live.Filter == nil
	}
	if b.Filter == nil || b.Filter.IDs == nil {
		return false
	}
	if b.Filter.Queue != "" {
		return c.allows(b.Filter.Queue)
	}
	return b.Filter.Queues != nil && c.checkQueues(b.Filter.Queues...) == nil
}

// reaperSilence is how long after its last pass a reaper counts as absent.
const reaperSilence = 5 * time.Minute

// bulkViews says of each active operation whether it may be waiting for a process to run it, as after a restart.
func (c *call) bulkViews(ctx context.Context, bulks ...bulk.Bulk) ([]view.Bulk, error) {
	out := view.List(bulks, view.NewBulk)
	unattended := func(b view.Bulk) bool { return isActive(b.State) && b.Why == "" && !c.server.bulks.runs(b.ID) }
	if !slices.ContainsFunc(out, unattended) {
		return out, nil
	}
	reaped, err := ops.Each(ctx, c.ops, func(node *ops.Session) (bool, error) {
		passes, err := node.Store.Passes(ctx, "", 1)
		if err != nil || len(passes) == 0 {
			return false, err
		}
		now, err := deadletter.Now(ctx, pgdb.Of(node.Store))
		return now.Sub(passes[0].StartedAt) < reaperSilence, err
	})
	if err != nil || !slices.Contains(reaped, false) {
		return out, err
	}
	for i := range out {
		if unattended(out[i]) {
			out[i].Why = "no reaper is active and this server is not running it; if it makes no progress, resume it or start a reaper"
		}
	}
	return out, nil
}

func isActive(state dlqtype.BulkState) bool { return !state.Ended() && state != dlq.BulkPaused }

type getBulkInput struct {
	ID dlqtype.BulkID `path:"id" minimum:"1" doc:"The ID of the bulk operation."`
}

// bulk reads an operation, and refuses it unless the caller may see it.
func (c *call) bulk(ctx context.Context, id dlqtype.BulkID) (*bulk.Bulk, error) {
	b, err := c.ops.Bulk(ctx, id)
	if err == nil && !c.allowsBulk(*b) {
		return nil, problemScope.errorf("these credentials are limited to queues, and did not start bulk operation %d", b.ID)
	}
	return b, err
}

func getBulk(ctx context.Context, c *call, in *getBulkInput) (view.Bulk, error) {
	b, err := c.bulk(ctx, in.ID)
	if err == nil && c.server.countOutcomes(ctx, *b) {
		b, err = bulk.Get(ctx, c.db, in.ID)
	}
	if err != nil {
		return view.Bulk{}, err
	}
	views, err := c.bulkViews(ctx, *b)
	if err != nil {
		return view.Bulk{}, err
	}
	return views[0], nil
}

type changeBulkInput struct {
	ID   dlqtype.BulkID `path:"id" minimum:"1" doc:"The ID of the bulk operation."`
	Body param.Change
}

func changeBulk(
	change func(context.Context, *pgdb.DB, dlqtype.BulkID, store.By) (bool, error),
) func(context.Context, *call, *changeBulkInput) (view.BulkChange, error) {
	return func(ctx context.Context, c *call, in *changeBulkInput) (out view.BulkChange, err error) {
		by, err := c.by(in.Body.Reason)
		if err != nil {
			return out, err
		}
		if _, err = getBulk(ctx, c, &getBulkInput{in.ID}); err != nil {
			return out, err
		}
		if out.Changed, err = change(ctx, c.db, in.ID, by); err != nil {
			return out, err
		}
		b, err := bulk.Get(ctx, c.db, in.ID)
		if err != nil {
			return out, err
		}
		if out.Bulk = view.NewBulk(*b); isActive(b.State) {
			c.runBulk(in.ID)
		}
		return out, nil
	}
}

type cancelBulkInput struct {
	ID   dlqtype.BulkID `path:"id" minimum:"1" doc:"The ID of the bulk operation."`
	Body cancelBulkRequest
}

type cancelBulkRequest struct {
	param.Action
	Confirm bool `json:"confirm,omitempty" doc:"Cancel although reapers then purge dead letters. Otherwise the response is 409, with their count."`
}

func cancelBulk(ctx context.Context, c *call, in *cancelBulkInput) (out view.BulkChange, err error) {
	if out.Bulk, err = getBulk(ctx, c, &getBulkInput{in.ID}); err != nil {
		return out, err
	}
	if out.Spared, err = c.ops.SparedBy(ctx, in.ID); err != nil || in.Body.DryRun {
		return out, err
	}
	spared := out.Spared
	if spared > 0 && !in.Body.Confirm {
		return out, unconfirmed([]string{human.Plural(spared, "expired dead letter") + " that retention spares only for this operation"})
	}
	out, err = changeBulk(bulk.Cancel)(ctx, c, &changeBulkInput{ID: in.ID, Body: in.Body.Change})
	out.Spared = spared
	return out, err
}

// How long, and how often, followBulk checks whether a small operation has ended.
const (
	bulkWait = time.Second
	bulkPoll = 25 * time.Millisecond
)

// apply applies a plan that may start a bulk operation, and passes the latest state of that to setBulk.
func apply[R any](ctx context.Context, c *call, p *ops.Plan[R], setBulk func(bulk.Bulk)) error {
	err := p.Apply(ctx)
	if err == nil && p.Started != nil {
		setBulk(*c.followBulk(ctx, p.Started))
	}
	return err
}

// followBulk runs a new bulk operation in the background. It waits briefly, so that the state of a small one is final.
func (c *call) followBulk(ctx context.Context, b *bulk.Bulk) *bulk.Bulk {
	c.runBulk(b.ID)
	if b.Pace != 0 || b.Canary != nil {
		return b
	}
	for start := time.Now(); c.server.bulks.runs(b.ID) && time.Since(start) < bulkWait; {
		if backoff.Sleep(ctx, bulkPoll) != nil {
			break
		}
	}
	if latest, err := bulk.Get(ctx, c.db, b.ID); err == nil { // the operation exists, so the request must not fail
		b = latest
	}
	return b
}

type resumeBulkInput struct {
	ID   dlqtype.BulkID `path:"id" minimum:"1" doc:"The ID of the bulk operation."`
	Body param.Action
}

func resumeBulk(ctx context.Context, c *call, in *resumeBulkInput) (out view.BulkChange, err error) {
	if out.Bulk, err = getBulk(ctx, c, &getBulkInput{in.ID}); err == nil {
		err = c.checkBulkTrees(ctx, in.ID)
	}
	if err != nil {
		return out, err
	}
	lifts, err := c.ops.BulkPauses(ctx, in.ID)
	out.Changed = len(lifts) > 0
	if err == nil && !in.Body.DryRun {
		out, err = changeBulk(bulk.Resume)(ctx, c, &changeBulkInput{in.ID, param.Change{Reason: in.Body.Reason}})
	}
	out.Lifts = lifts
	return out, err
}
