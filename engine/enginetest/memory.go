package enginetest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/joblog"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/live/attempt"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// memoryStore is the store of the one attempt of a [Call].
type memoryStore struct {
	mustGrow bool // a fan-out must create a child, because this is a finalizer's last attempt
	children []madeChild
	inputs   []attempt.Input

	mu     sync.Mutex // protects following fields
	steps  map[string][]byte
	lastID tree.ID
}

type madeChild struct {
	Child
	id     tree.ID
	result []byte
}

func newMemoryStore(in *Input, c *claim.Claim) (*memoryStore, error) {
	m := &memoryStore{mustGrow: c.Round > 0 && c.Attempt >= c.MaxAttempts, steps: map[string][]byte{}, lastID: calledJob}
	for key, value := range in.Inputs {
		input := attempt.Input{Key: key, Outcome: "skipped"}
		if err, _ := value.(error); !errors.Is(err, engine.ErrNoInput) {
			if input.Value, err = encode(value); err != nil {
				return nil, fmt.Errorf("encode Inputs[%q]: %w", key, err)
			}
			input.Outcome = string(tree.Completed)
		}
		m.inputs = append(m.inputs, input)
	}
	for i, child := range in.Children {
		result, err := encode(child.Result)
		if err != nil {
			return nil, fmt.Errorf("encode the result of Children[%d]: %w", i, err)
		}
		m.lastID++
		child.Kind, child.Round = cmp.Or(child.Kind, "child"), cmp.Or(child.Round, c.Round)
		m.children = append(m.children, madeChild{child, m.lastID, result})
	}
	for name, value := range in.Steps {
		result, err := validate.Encode(value)
		if err != nil {
			return nil, fmt.Errorf("encode the result of Steps[%q]: %w", name, err)
		}
		m.steps[name] = result
	}
	return m, nil
}

// SaveProgress implements bridge.Store.
func (m *memoryStore) SaveProgress(ctx context.Context, _ tree.WorkerID, _ jobsql.Fence, _ float64, _ []byte) (bool, error) {
	return true, ctx.Err()
}

// SaveLogs implements bridge.Store.
func (*memoryStore) SaveLogs(context.Context, []joblog.Entry) error { return nil }

// BeginStep implements bridge.Store.
func (m *memoryStore) BeginStep(_ context.Context, _ tree.WorkerID, _ jobsql.Fence, name, _ string) (attempt.StepStatus, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	result, done := m.steps[name]
	return attempt.StepStatus{Held: true, Done: done, Result: result}, nil
}

// EndStep implements bridge.Store.
func (m *memoryStore) EndStep(_ context.Context, _ tree.WorkerID, _ jobsql.Fence, name, _ string, done bool, result []byte) (bool, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(result) == 0 {
		result = []byte("null")
	}
	if done {
		m.steps[name] = result
	}
	return true, nil
}

// after returns the children that follow an id.
func (m *memoryStore) after(id tree.ID) []madeChild { return m.children[max(id-calledJob, 0):] }

// Results implements bridge.Store.
func (m *memoryStore) Results(ctx context.Context, queries []attempt.ResultsQuery) ([]attempt.ResultsPage, error) {
	pages := make([]attempt.ResultsPage, len(queries))
	for i, q := range queries {
		page := &pages[i]
		page.Held = true
		for _, c := range m.after(q.After) {
			if len(page.Rows) < q.Limit && c.result != nil && (q.Round == 0 || q.Round == c.Round) {
				page.Rows = append(page.Rows, storetype.ResultRow{ChildID: c.id, Kind: c.Kind, Key: c.Key, Value: c.result})
			}
		}
	}
	return pages, ctx.Err()
}

// Inputs implements bridge.Store.
func (m *memoryStore) Inputs(ctx context.Context, queries []attempt.InputsQuery) (found [][]attempt.Input, err error) {
	for _, q := range queries {
		found = append(found, slices.DeleteFunc(slices.Clone(m.inputs), func(in attempt.Input) bool { return q.Key != "" && in.Key != q.Key }))
	}
	return found, ctx.Err()
}

// DeadChildren implements bridge.Store.
func (m *memoryStore) DeadChildren(
	ctx context.Context, _ tree.WorkerID, _ jobsql.Fence, _ tree.ID, round int, after tree.ID, limit int,
) (page []attempt.DeadChild, held bool, err error) {
	for _, c := range m.after(after) {
		if len(page) < limit && c.Err != nil && (round == 0 || round == c.Round) {
			page = append(page, attempt.DeadChild{
				ID: c.id, Kind: c.Kind, Key: c.Key, Reason: cmp.Or(c.Reason, tree.ReasonAttemptsSpent), Error: c.Err.Error(),
			})
		}
	}
	return page, true, ctx.Err()
}

// FanOutBatch implements bridge.Store. It leaves everything to FanOut.
func (m *memoryStore) FanOutBatch(_ context.Context, _ tree.WorkerID, requests []enqueue.FanOutRequest) ([]*enqueue.FanOutResult, error) {
	return make([]*enqueue.FanOutResult, len(requests)), nil
}

// FanOut implements bridge.Store, with the database's rules for keys.
func (m *memoryStore) FanOut(_ context.Context, _ tree.WorkerID, r enqueue.FanOutRequest) (*enqueue.FanOutResult, error) {
	plan := r.Plan
	byKey := map[string]*madeChild{}
	for i := range m.children {
		if c := &m.children[i]; c.Key != "" {
			byKey[c.Key] = c
		}
	}
	var out enqueue.FanOutResult
	var dead *storetype.DeadChildError
	for i := range plan.Specs {
		switch existing := byKey[plan.Specs[i].ChildKey]; {
		case plan.Specs[i].Parent >= 0:
		case existing == nil:
			out.Made++
		case existing.Err == nil, r.Page != nil:
			out.Found++
		default:
			dead = cmp.Or(dead, &storetype.DeadChildError{Key: existing.Key, ID: existing.id})
			dead.Places = append(dead.Places, i)
		}
	}
	switch {
	case dead != nil:
		return nil, dead
	case m.mustGrow && r.Page == nil && out.Made == 0 && plan.SealBy == 0:
		return nil, enqueue.ErrNoNewChild
	}
	return &out, nil
}

// insert gives ids to the jobs of a plan.
func (m *memoryStore) insert(plan *tree.Plan) []enqueue.Inserted {
	m.mu.Lock()
	defer m.mu.Unlock()
	rows := make([]enqueue.Inserted, len(plan.Specs))
	for i := range rows {
		m.lastID++
		rows[i].ID = m.lastID
	}
	return rows
}
