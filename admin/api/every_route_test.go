package api_test

import (
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/tree"
)

// specSchema is the part of a JSON schema that tests use to make up requests.
type specSchema struct {
	Ref        string `json:"$ref"`
	Type       any
	Enum       []any
	OneOf      []*specSchema
	Items      *specSchema
	Properties map[string]*specSchema
	Required   []string
}

// specOperation is an operation of the OpenAPI document.
type specOperation struct {
	method, path string // below /api/v1
	body         *specSchema
	schemas      map[string]*specSchema

	Parameters []struct {
		Name, In string
		Schema   *specSchema
	}
	RequestBody struct {
		Content map[string]struct{ Schema *specSchema }
	}
}

func (op specOperation) resolve(s *specSchema) *specSchema {
	if s != nil && s.Ref != "" {
		return op.schemas[strings.TrimPrefix(s.Ref, "#/components/schemas/")]
	}
	return s
}

// specOperations returns every operation that the server describes except the event stream, reads first.
func (f *fixture) specOperations() (all []specOperation) {
	f.t.Helper()
	document := decode[struct {
		Paths      map[string]map[string]specOperation
		Components struct{ Schemas map[string]*specSchema }
	}](f.get("/openapi.json"))
	for _, method := range []string{"get", "post", "put", "patch", "delete"} {
		for _, path := range slices.Sorted(maps.Keys(document.Paths)) {
			if op, ok := document.Paths[path][method]; ok && path != "/api/v1/events" {
				op.method, op.path, op.schemas = strings.ToUpper(method), strings.TrimPrefix(path, "/api/v1"), document.Components.Schemas
				op.body = op.resolve(op.RequestBody.Content["application/json"].Schema)
				all = append(all, op)
			}
		}
	}
	return all
}

// secret is in the args, errors and results of the jobs in the queue "payroll", and in no other data.
const secret = "s3cr3t"

// seedTwoQueues fills the queues "mail" and "payroll", and returns the IDs of all jobs. Some trees span both.
func (f *fixture) seedTwoQueues() (ids []tree.ID) {
	f.t.Helper()
	w := f.Worker()
	in := func(queue string, options ...tree.Option) *tree.Node {
		if queue == "mail" {
			return tree.New(storetest.Task{}, append(options, tree.Queue(queue))...)
		}
		return tree.New(secretArgs{secret}, append(options, tree.Queue(queue))...)
	}
	insert := func(node *tree.Node) { ids = append(ids, f.MustInsert(node)...) }
	for _, node := range []*tree.Node{in("payroll"), in("mail", tree.OnDead(tree.Fail)).Add(in("payroll")), in("mail").Add(in("payroll"))} {
		insert(node)
		f.KillWithError(w, "payroll", "declined: "+secret)
	}
	r, err := reaper.New(f.Store, reaper.Config{})
	require.NoError(f.t, err)
	require.NoError(f.t, r.Pass(f.t.Context()))
	f.RequireState(tree.Dead, ids[1]) // its error quotes that of its child
	for _, node := range []*tree.Node{in("mail"), in("payroll").Add(in("mail"))} {
		insert(node)
		f.KillWithError(w, "mail", "refused")
	}
	insert(in("payroll"))
	done := storetest.Completed(&f.MustClaim(w, "payroll", 1)[0])
	done.Result = mustJSON(f.t, secret)
	f.MustSettle(w, done)
	insert(in("payroll"))
	insert(in("mail").Add(in("mail")))
	require.NoError(f.t, dlq.New(f.Store).Edit(f.t.Context(), storetest.Actor(), ids[0], dlq.Edit{Args: mustJSON(f.t, secretArgs{secret + "2"})}))
	bulk := f.MustStartBulk(bulk.Spec{Kind: dlq.BulkDelete, Filter: deadletter.DeadFilter{Text: secret}})
	_, err = dlq.New(f.Store).Cancel(f.t.Context(), storetest.Actor(), bulk.ID)
	require.NoError(f.t, err)
	for queue, args := range map[string]any{"mail": object{}, "payroll": secretArgs{secret}} {
		job := object{"kind": "task", "queue": queue, "args": args}
		decode[object](f.post("/schedules", object{"name": queue, "cron": "@daily", "job": job}))
	}
	f.openCircuit(secret, "mail", "payroll")
	return ids
}

type secretArgs struct{ Card string }

func (secretArgs) Kind() string { return "task" }

// callAll makes every read and dry run on every job, queue and bulk operation of seedTwoQueues, and passes each answer to check.
func (f *fixture) callAll(ids []tree.ID, check func(request string, a *answer)) {
	f.t.Helper()
	parameter := regexp.MustCompile(`\{\w+\}`)
	for _, op := range f.specOperations() {
		targets := []string{""}
		switch parameter.FindString(op.path) {
		case "":
		case "{id}":
			targets = strings.Fields(strings.Trim(fmt.Sprint(ids), "[]"))
		default:
			targets = []string{"mail", "payroll"}
		}
		for _, target := range targets {
			path := parameter.ReplaceAllString(op.path, target)
			for _, body := range op.validBodies(ids) {
				check(fmt.Sprint(op.method, " ", path, " ", body), f.do(op.method, path, body))
			}
		}
	}
}

// validBodies returns a dry run for each way in which an operation selects jobs, or nothing if it has no dry run.
func (op specOperation) validBodies(ids []tree.ID) (bodies []any) {
	if op.body == nil {
		return []any{nil}
	}
	has := func(field string) bool { return op.body.Properties[field] != nil }
	base := object{}
	for _, field := range op.body.Required {
		base[field] = map[bool]any{true: 1, false: "task"}[op.body.Properties[field].Type == "integer"]
	}
	if base["fair"] != nil {
		base["fair"] = true
	}
	if base["keep"] != nil {
		base["keep"] = "all"
	}
	if !has("dry_run") {
		return nil
	}
	base["dry_run"] = true
	with := func(field string, value any) {
		if has(field) {
			body := maps.Clone(base)
			body[field], bodies = value, append(bodies, body)
		}
	}
	with("filter", object{"all": true})
	with("filter", object{"kind": "task"})
	with("below", true)
	for _, id := range ids {
		with("ids", []tree.ID{id})
	}
	return append(bodies, base)
}

func TestNoRouteRevealsAHiddenQueue(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	f := newFixture(t)
	ids := f.seedTwoQueues()
	for _, path := range []string{
		"/dead-letters", "/audit", "/bulks", "/queues", "/workers/circuits", "/schedules/payroll",
		fmt.Sprint("/jobs/", ids[1]),
	} {
		require.Contains(t, f.get(path).body, secret, "before the queue is hidden")
	}
	require.Len(t, f.listedDead("text="+secret), 4)
	decode[object](f.post("/queues/payroll/hide", nil))

	f.callAll(ids, func(request string, a *answer) { assert.NotContains(t, a.body, secret, request) })
	for _, op := range f.specOperations() {
		for _, p := range op.Parameters {
			search := map[string]string{"text": "%s", "args": `{"Card": "%s"}`}[p.Name]
			if search == "" || strings.Contains(op.path, "{") {
				continue
			}
			ask := func(guess string) string {
				return f.get(op.path + "?" + p.Name + "=" + url.QueryEscape(fmt.Sprintf(search, guess))).body
			}
			assert.Equal(t, ask("wrong"), ask(secret), "%s: %s tells a right guess from a wrong one", op.path, p.Name)
		}
	}
}
