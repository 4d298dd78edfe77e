package api

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/access/idempotency"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/internal/util/tracemeta"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

func (s *server) insertRoutes() {
	register(s, operation{
		ID: "insertJob", Method: http.MethodPost, Path: "/jobs", Nodes: allNodes, Roles: producers, Scoped: true, OwnValidation: true,
		Summary:     "Insert a job",
		Description: "The job has no children. If another job holds its dedup key, the response has that job's ID.",
	}, insertOne(false))
	register(s, operation{
		ID: "insertTree", Method: http.MethodPost, Path: "/trees", Nodes: allNodes, Roles: producers, Scoped: true, OwnValidation: true,
		Summary:     "Insert a tree",
		Description: "The body is the root, with its children. All jobs are inserted in one transaction, or none.",
	}, insertOne(true))
	register(s, operation{
		ID: "insertBatch", Method: http.MethodPost, Path: "/jobs/batch", Nodes: allNodes, Roles: producers, Scoped: true, OwnValidation: true,
		Summary:     "Insert several jobs or trees",
		Description: "All are inserted in one transaction, or none. They may have as many jobs in all as one tree.",
	}, insertBatch)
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

type insertInput[Document any] struct {
	Key  string `header:"Idempotency-Key" maxLength:"255" doc:"For 24 hours, a repeat with this key and body gets the first response."`
	Body Document

	Tenant string `query:"tenant" doc:"Selects the node in a cluster, which requires it. A single server ignores it."`

	DryRun bool `query:"dry_run" doc:"Only return the findings about the run of a pipeline file. All IDs are 0."`
	Strict bool `query:"strict" doc:"Insert nothing if there is a finding, or if a job would be left out as a duplicate."`

	Allow []tree.FindingCode `query:"allow" doc:"The codes of the findings that do not stop the run of a pipeline file. plaintext: args need no keys."`

	TraceParent string `header:"traceparent" doc:"A W3C trace context, for the metadata of every job that has none. Ignored if invalid."`
	TraceState  string `header:"tracestate" doc:"Stored with traceparent."`
}

func (in *insertInput[Document]) insertion(body []byte, parse func([]byte) (*tree.Plan, error), path func(string) string) *insertion {
	return &insertion{
		tenant: in.Tenant, key: in.Key, trace: tracemeta.Trace{Parent: in.TraceParent, State: in.TraceState},
		body: body, parse: parse, path: path, dryRun: in.DryRun, strict: in.Strict, allow: in.Allow,
	}
}

// listDocument is an unparsed [treedoc.List].
type listDocument jobDocument

// UnmarshalJSON keeps the bytes as they were sent.
func (d *listDocument) UnmarshalJSON(data []byte) error { return (*jobDocument)(d).UnmarshalJSON(data) }

// Schema implements [huma.SchemaProvider].
func (*listDocument) Schema(r huma.Registry) *huma.Schema {
	r.RegisterTypeAlias(reflect.TypeFor[treedoc.Duration](), reflect.TypeFor[param.Quantity]())
	return r.Schema(reflect.TypeFor[treedoc.List](), true, "")
}

func insertOne(isTree bool) func(context.Context, *call, *insertInput[jobDocument]) (view.Insert, error) {
	return func(ctx context.Context, c *call, in *insertInput[jobDocument]) (view.Insert, error) {
		parse := func(data []byte) (*tree.Plan, error) { return planDocument(data, isTree) }
		return insert(ctx, c, in.insertion(in.Body.data, parse, treedoc.Path), func(all view.Inserts) view.Insert { return all.Jobs[0] })
	}
}

func insertBatch(ctx context.Context, c *call, in *insertInput[listDocument]) (view.Inserts, error) {
	return insert(ctx, c, in.insertion(in.Body.data, treedoc.PlanList, treedoc.ListPath), func(all view.Inserts) view.Inserts { return all })
}

// insertion is a request to insert jobs.
type insertion struct {
	tenant string
	key    string // the Idempotency-Key, or empty
	trace  tracemeta.Trace
	body   []byte
	parse  func([]byte) (*tree.Plan, error)
	path   func(inPlan string) string // locates a job in the body
	plan   *tree.Plan

	dryRun, strict bool
	allow          tree.Allow
}

// takePlan returns the plan, ready to be written, and forgets it, because the largest plan and its encoded response do not
// fit into memory together. A transaction that is retried parses the body again.
func (in *insertion) takePlan(c *call) (plan *tree.Plan, err error) {
	plan, in.plan = in.plan, nil
	if plan == nil {
		if plan, err = in.parse(in.body); err != nil {
			return nil, err
		}
	}
	in.trace.AddTo(len(plan.Specs), plan.Apply)
	return plan, c.db.Cipher().EncryptArgs(plan)
}

// plaintextGuard returns the server's guard, unless the request allows plaintext.
func (c *call) plaintextGuard(allow tree.Allow) *ops.PlaintextGuard {
	if allow.Has(tree.FindingPlaintext) {
		return &ops.PlaintextGuard{Allow: true}
	}
	return &c.server.plaintext
}

// checkInsert refuses jobs that would reach beyond the caller's queues.
func (c *call) checkInsert(plan *tree.Plan) error {
	if err := c.checkQueues(plan.Queues()...); err != nil {
		return err
	}
	if c.limited() && slices.ContainsFunc(plan.Specs, func(s tree.Spec) bool { return s.OnDuplicate == tree.Replace }) {
		return problemScope.errorf("credentials that are limited to queues cannot replace a duplicate, which may be in any queue")
	}
	return nil
}

// insert checks the caller's queues, inserts the jobs and wakes workers.
func insert[Out any](ctx context.Context, c *call, in *insertion, respond func(view.Inserts) Out) (out Out, err error) {
	if in.plan, err = in.parse(in.body); err != nil {
		return out, documentProblem(err)
	}
	if err := c.checkInsert(in.plan); err != nil {
		return out, err
	}
	queues, coordinator := in.plan.Queues(), c.db
	onNode := func() (none Out, _ error) {
		node, err := cluster.ByTenant(ctx, coordinator, in.tenant)
		if errors.Is(err, cluster.ErrTenant) {
			err = invalidAt("query.tenant", err)
		}
		if err != nil {
			return none, err
		}
		c.moveTo(node)
		return insertOnce(ctx, c, in, respond)
	}
	out, err = onNode()
	if cluster.IsDrained(err) && cluster.Refresh(ctx, coordinator) == nil {
		out, err = onNode()
	}
	if held, ok := errors.AsType[*storetype.DuplicateError](err); ok {
		text := view.KeyHolder(held.ID, held.Completed) + " holds the key"
		if held.Stalled {
			text += "; its tree is stalled"
		}
		return out, problemDuplicate.at(bodyPath(in.path(held.Path))+".dedup_key", text)
	}
	if err == nil && !in.dryRun {
		c.ops.Wake(ctx, queues, nil)
	}
	return out, err
}

func planDocument(data []byte, isTree bool) (*tree.Plan, error) {
	job, plan, err := treedoc.PlanJob(data)
	switch {
	case job == nil:
	case isTree && job.Children == nil && job.Open == "":
		err = &treedoc.Error{Path: "children", Problem: "required; to insert a single job, use POST /jobs"}
	case !isTree && job.Children != nil:
		err = &treedoc.Error{Path: "children", Problem: "to insert a tree, use POST /trees"}
	}
	return plan, err
}

func documentProblem(err error) error {
	if invalid, ok := errors.AsType[*treedoc.Error](err); ok {
		return problemInvalidJob.at(bodyPath(invalid.Path), plainWords(invalid.Problem))
	}
	return err
}

func bodyPath(path string) string { return strings.TrimSuffix("body."+path, ".") }

// insertOnce inserts the jobs, unless the caller has done so with the same key.
func insertOnce[Out any](ctx context.Context, c *call, in *insertion, respond func(view.Inserts) Out) (out Out, err error) {
	if in.plan == nil { // an attempt on a drained node has taken it
		if in.plan, err = in.parse(in.body); err != nil {
			return out, err
		}
	}
	if err := c.plaintextGuard(in.allow).CheckPlan(ctx, c.store, in.plan); err != nil {
		return out, err
	}
	options := enqueue.Options{Strict: in.strict, Allow: in.allow, Actor: c.Actor}
	if in.dryRun {
		findings, err := enqueue.Preview(ctx, c.db, in.plan, options)
		if err != nil {
			return out, err
		}
		return respond(view.NewInserts(in.plan, make([]enqueue.Inserted, len(in.plan.Specs))).WithFindings(findings)), nil
	}
	write := func(insert func(*tree.Plan) ([]enqueue.Inserted, enqueue.Findings, error)) (out Out, err error) {
		plan, err := in.takePlan(c)
		if err != nil {
			return out, err
		}
		jobs, findings, err := insert(plan)
		if err != nil {
			return out, err
		}
		return respond(view.NewInserts(plan, jobs).WithFindings(findings)), nil
	}
	if in.key == "" {
		return write(func(plan *tree.Plan) ([]enqueue.Inserted, enqueue.Findings, error) {
			return enqueue.InsertWith(ctx, c.db, plan, options)
		})
	}
	var content bytes.Buffer
	if err := json.Compact(&content, in.body); err != nil {
		return out, err
	}
	key := strings.TrimSuffix(strings.TrimPrefix(in.key, `"`), `"`) // the standard's form is a quoted string

	if c.ops.Node.Number != 0 { // each tenant has its own keys, whether or not they share a node
		key = strconv.Quote(in.tenant) + key
	}
	request := idempotency.Request{Owner: c.owner(), Key: key, Content: content.Bytes()}
	stored, replayed, err := idempotency.Do(ctx, c.db, request, func(tx pgdb.Tx) ([]byte, error) {
		out, err = write(func(plan *tree.Plan) ([]enqueue.Inserted, enqueue.Findings, error) {
			return enqueue.InsertWithTx(ctx, c.db, tx, plan, options)
		})
		if err != nil {
			return nil, err
		}
		c.body.collect()
		var encoded bytes.Buffer
		err := marshalResponse(&encoded, out)
		return encoded.Bytes(), err
	})
	in.plan = nil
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
		err = json.Unmarshal(stored, &out)
	}
	return out, err
}
