package schedule

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/inspect/waits"
	"github.com/coppicehq/coppice/tree"
)

// Needs returns the needs that a schedule declares, and the needs of other schedules that name it. Errors: [ErrNotFound].
func (s *Scheduler) Needs(ctx context.Context, name string) (needs, neededBy []tree.ScheduleNeed, err error) {
	home, err := s.home(ctx)
	if err == nil {
		_, err = s.Get(ctx, name)
	}
	if err != nil {
		return nil, nil, err
	}
	return waits.Reader{DB: home.db}.Declared(ctx, name)
}

// StepNeeds describes those steps of a run that have needs, wait behind one, or block other runs. It also knows the needs of a run
// whose history has expired.
func (s *Scheduler) StepNeeds(ctx context.Context, root tree.ID) ([]tree.StepNeeds, error) {
	home, err := s.home(ctx)
	if err != nil {
		return nil, err
	}
	return waits.Reader{DB: home.db}.Runs(ctx, []tree.ID{root}, waits.All)
}

// WaiveOptions selects needs that are not met. It requires Schedule or Job.
type WaiveOptions struct {
	// Schedule is the one that is needed. It need not exist.
	Schedule string
	// Step selects only the needs that name this step of Schedule.
	Step string
	// Periods is a list of Schedule's periods, as in [PeriodOptions]. "none" selects the needs for which it has no period.
	Periods string
	// Job selects only the needs of this step.
	Job tree.ID
	// Outdated selects instead the inputs that have changed. It accepts their steps as they are, with all that inherits from them.
	Outdated bool
	// MaxNeeds refuses to waive more than a dry run has counted. Zero means no limit.
	MaxNeeds int
	// DryRun only counts, and needs no reason.
	DryRun bool
	// Strict changes nothing, and fails with [tree.ErrStrict], if there is a finding.
	Strict bool
}

// WaiveResult says which needs are waived.
type WaiveResult struct {
	// Needs counts them, once for each step and needed period.
	Needs int
	// Steps counts the steps that have them, and those that are accepted along with these.
	Steps tree.Blocks
	// Waived names the first 20 of the steps and runs that they needed.
	Waived []tree.StepRef
	// Dead lists the steps that are dead letters, as after a timeout. They start only after a retry.
	Dead []tree.ID

	findings []tree.Finding
}

// Findings says what the released steps would do to earlier work, or use of it, that the caller may not expect.
func (r WaiveResult) Findings() []tree.Finding { return r.findings }

// Waive lets steps do without the selected needs, for the required by.Reason. A scheduler then starts those that need nothing else.
// Later runs and reruns wait again. Each step has its own transaction, so the result also counts what was done before an error.
// Errors: [ErrNotFound], [ErrInvalid], [ErrConflict] if there are more than MaxNeeds.
func (s *Scheduler) Waive(ctx context.Context, options WaiveOptions, by By) (WaiveResult, error) {
	home, err := s.home(ctx)
	if err != nil {
		return WaiveResult{}, err
	}
	plan, err := waits.Reader{DB: home.db}.PlanWaiver(ctx, waits.WaiveOptions(options), by)
	if err != nil {
		return WaiveResult{}, err
	}
	result, err := plan.Apply(ctx, by)
	return WaiveResult{Needs: result.Needs, Steps: result.Steps, Waived: result.Waived, Dead: result.Dead, findings: result.Findings}, err
}
