package api

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/internal/store/idempotency"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func (s *server) insertRoutes() {
	register(s, operation{
		ID: "insertJob", Method: http.MethodPost, Path: "/jobs", Roles: producers, Scoped: true, OwnValidation: true,
		Summary:     "Insert a job",
		Description: "The job has no children. If a live job holds its dedup key, the answer has that job's ID.",
	}, insert(false))
	register(s, operation{
		ID: "insertTree", Method: http.MethodPost, Path: "/trees", Roles: producers, Scoped: true, OwnValidation: true,
		Summary:     "Insert a tree",
		Description: "The body is the root, with its children. All jobs are inserted in one transaction, or none.",
	}, insert(true))
}

// jobDocument is an unparsed [treedoc.Job].
type jobDocument struct{ data []byte }

// UnmarshalJSON keeps the bytes as they were sent.
func (d *jobDocument) UnmarshalJSON(data []byte) error {
	d.data = bytes.Clone(data)
	return nil
}

// Schema implements [huma.SchemaProvider].
func (*jobDocument) Schema(r huma.Registry) *huma.Schema {
	r.RegisterTypeAlias(reflect.TypeFor[treedoc.Duration](), reflect.TypeFor[param.Quantity]())
	return r.Schema(reflect.TypeFor[treedoc.Job](), true, "")
}

type insertInput struct {
	Key  string `header:"Idempotency-Key" maxLength:"255" doc:"For 24 hours, a repeat with this key and body gets the first answer."`
	Body jobDocument
}

func insert(isTree bool) func(context.Context, *call, *insertInput) (view.Insert, error) {
	return func(ctx context.Context, c *call, in *insertInput) (out view.Insert, err error) {
		plan, err := planDocument(in.Body.data, isTree)
		if err != nil {
			return out, err
		}
		if err := c.checkQueues(plan.Queues()...); err != nil {
			return out, err
		}
		if c.limited() && slices.ContainsFunc(plan.Specs, func(s tree.Spec) bool { return s.OnDuplicate == tree.Replace }) {
			return out, problemScope.errorf("credentials that are limited to queues cannot replace a duplicate, which may be in any queue")
		}
		out, err = c.insertPlan(ctx, plan, in)
		if held, ok := errors.AsType[*store.DuplicateError](err); ok {
			return out, problemDuplicate.at(bodyPath(treedoc.Path(held.Path))+".dedup_key", "live job "+held.ID.String()+" holds the key")
		}
		if err == nil {
			c.wake(ctx, plan.Queues(), nil)
		}
		return out, err
	}
}

func planDocument(data []byte, isTree bool) (plan *tree.Plan, err error) {
	job, err := treedoc.Parse(data)
	switch {
	case err != nil:
	case isTree && job.Children == nil && job.Open == "":
		err = &treedoc.Error{Path: "children", Problem: "required; to insert a single job, use POST /jobs"}
	case !isTree && job.Children != nil:
		err = &treedoc.Error{Path: "children", Problem: "to insert a tree, use POST /trees"}
	default:
		plan, err = job.Plan()
	}
	if invalid, ok := errors.AsType[*treedoc.Error](err); ok {
		return nil, problemInvalidJob.at(bodyPath(invalid.Path), invalid.Problem)
	}
	return plan, err
}

func bodyPath(path string) string { return strings.TrimSuffix("body."+path, ".") }

func (c *call) insertPlan(ctx context.Context, plan *tree.Plan, in *insertInput) (out view.Insert, err error) {
	if in.Key == "" {
		jobs, err := c.store.Insert(ctx, plan)
		if err != nil {
			return out, err
		}
		return view.NewInsert(jobs), nil
	}
	var content bytes.Buffer
	if err := json.Compact(&content, in.Body.data); err != nil {
		return out, err
	}
	key := strings.TrimSuffix(strings.TrimPrefix(in.Key, `"`), `"`) // the standard's form is a quoted string
	request := idempotency.Request{Actor: c.Actor, Key: key, Content: content.Bytes()}
	answer, replayed, err := idempotency.Do(ctx, c.db, request, func(tx store.Tx) ([]byte, error) {
		jobs, err := c.store.InsertTx(ctx, tx, plan)
		if err != nil {
			return nil, err
		}
		return json.Marshal(view.NewInsert(jobs))
	})
	switch {
	case errors.Is(err, idempotency.ErrInUse):
		c.writer.Header().Set("Retry-After", "1")
		return out, problemKeyInUse.at("header.Idempotency-Key", err.Error())
	case errors.Is(err, idempotency.ErrReused):
		return out, problemKeyReused.at("header.Idempotency-Key", err.Error())
	case err != nil:
		return out, err
	case replayed:
		c.writer.Header().Set("Idempotent-Replayed", "true")
	}
	err = json.Unmarshal(answer, &out)
	return out, err
}
