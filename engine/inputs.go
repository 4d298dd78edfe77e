package engine

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/coppicehq/coppice/engine/internal/batcher"
	"github.com/coppicehq/coppice/engine/internal/bridge"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/live/attempt"
	"github.com/coppicehq/coppice/tree"
)

// ErrNoInput is wrapped by the error of [Input] for a dependency that was skipped, or left without completing.
var ErrNoInput = errors.New("coppice: no input")

// Input returns the result of the dependency with this key, which [tree.After] named for the handler's job, or for an ancestor
// that was inserted with it. A dependency that completed without a result gives the zero value.
//
// [ErrNoInput] and the error for an unknown key are [Fatal]. An unreachable database is retried until ctx ends.
func Input[T any](ctx context.Context, key string) (value T, err error) {
	if bridge.InBatch(ctx) {
		return value, errors.New("coppice: the context of a batch handler has no job; call each job's Inputs method")
	}
	job := JobFrom(ctx)
	found, err := job.readInput(ctx, key)
	switch {
	case err != nil:
	case len(found) == 0 || key == "":
		err = Fatal(fmt.Errorf("coppice: the job has no dependency %q; name it in tree.After", key))
	case found[0].Outcome == "skipped":
		err = Fatal(fmt.Errorf("%w: %q was skipped", ErrNoInput, key))
	case found[0].Outcome != string(tree.Completed):
		err = Fatal(fmt.Errorf("%w: %q left without completing", ErrNoInput, key))
	default:
		err = job.decodeInput(found[0], &value)
	}
	return value, err
}

// Inputs returns all that [Input] can read, by key. It omits the dependencies with [ErrNoInput], and has null for those without a
// result. For a job without dependencies it is empty, and costs no query.
func (j *JobInfo) Inputs(ctx context.Context) (map[string]json.RawMessage, error) {
	values := map[string]json.RawMessage{}
	if j == nil || !jobsql.MetaHasInputs(j.meta) {
		return values, nil
	}
	found, err := j.readInputs(ctx, attempt.InputsQuery{})
	if err == nil && found == nil {
		err = errors.New("coppice: the job's inputs are gone: it has ended or was detached")
	}
	for _, in := range found {
		if value := json.RawMessage("null"); err == nil && in.Outcome == string(tree.Completed) {
			err = j.decodeInput(in, &value)
			values[in.Key] = value
		}
	}
	return values, err
}

// manyInputCalls is the number of calls of [Input] after which a job remembers where its dependencies are.
const manyInputCalls = 16

// readInput reads one dependency. To find it, the database parses the job's whole list of dependencies, which would take quadratic
// time for a handler that asks for each. After many calls the list is therefore read once, and kept. A step of a chain needs no search.
func (j *JobInfo) readInput(ctx context.Context, key string) ([]attempt.Input, error) {
	query := attempt.InputsQuery{Key: key}
	if j == nil || key == "" {
		return j.readInputs(ctx, query)
	}
	if j.inputCalls.Add(1) == manyInputCalls {
		all, err := j.readInputs(ctx, attempt.InputsQuery{FewValues: true})
		if err != nil {
			return nil, err
		}
		parents := make(map[string]tree.ID, len(all))
		for _, in := range all {
			parents[in.Key] = in.Parent
		}
		j.inputParents.Store(&parents)
	}
	if parents := j.inputParents.Load(); parents != nil {
		query.Parent = (*parents)[key]
	} else if attempt.IsOnlyDependency(j.meta, key) {
		query.Parent = j.ParentID
	}
	return j.readInputs(ctx, query)
}

func (j *JobInfo) readInputs(ctx context.Context, query attempt.InputsQuery) (found []attempt.Input, err error) {
	if j == nil || j.runner == nil {
		return nil, errors.New("coppice: inputs can be read only with the context of a handler")
	}
	query.Job = j.ID
	err = j.runner.retryFenced(ctx, j.fence, func(ctx context.Context) (_ bool, err error) {
		found, err = j.runner.inputs.Do(ctx, query)
		return true, err
	})
	return found, err
}

func (j *JobInfo) decodeInput(in attempt.Input, into any) error {
	if in.Value == nil {
		return nil
	}
	if err := j.decodePayload(payload.Result(in.Kind), in.Value, into); err != nil {
		return fmt.Errorf("decode the result of dependency %d (%q): %w", in.ID, in.Key, err)
	}
	return nil
}

type inputsBatcher = batcher.Batcher[attempt.InputsQuery, []attempt.Input]

func newInputsBatcher(env *workerEnv) *inputsBatcher {
	return &inputsBatcher{
		Name: "read inputs", MaxRows: resultsPage, MaxWait: batcher.DefaultMaxWait, Disabled: env.client.db.PoolHasPrepareHook(),
		Size: func(attempt.InputsQuery) (rows, bytes int) { return 1, 0 },
		Exec: func(ctx context.Context, queries []attempt.InputsQuery) ([][]attempt.Input, error) {
			return env.store.Inputs(ctx, queries)
		},
	}
}
