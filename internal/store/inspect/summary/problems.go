package summary

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/advice"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// The types of a [Problem].
const (
	NoWorker           = "no_worker"
	UnhandledKind      = "unhandled_kind"
	EncryptedCondition = "encrypted_condition"
	HeldJobs           = "held_jobs"
	OpenJobs           = "open_jobs"
	Backlog            = "backlog"
	BlockedSchedule    = "blocked_schedule"
	NoScheduler        = "no_scheduler"
	MissingPeriods     = "missing_periods"
	DroppedTicks       = "dropped_ticks"
	BlockedSteps       = "blocked_steps"
	UnmetNeed          = "unmet_need"
	OutdatedSteps      = "outdated_steps"
	SlowStep           = "slow_step"
	Purge              = "purge"
	NoArchive          = "no_archive"
	PurgedChildren     = "purged_children" // about the past, so it has no gauge
	StalledKey         = "stalled_key"     // it has no gauge, because that of stalled trees covers it
	Undecided          = "undecided"       // it has no gauge, because that of dead letters covers it
	UnevenSettings     = "uneven_settings" // between the nodes of a cluster

	PossiblyOutdated = "possibly_outdated" // only a note, so it has no gauge
	PostponedPurge   = "postponed_purge"   // likewise

	FailedReload       = "failed_reload"
	WrongFile          = "wrong_file"
	DifferentFiles     = "different_files"
	UndeclaredPipeline = "undeclared_pipeline"
	LostPause          = "lost_pause"
)

// ProblemTypes returns the types that have gauges, in the order in which a status lists them.
func ProblemTypes() []string {
	return []string{
		NoWorker, UnhandledKind, EncryptedCondition, HeldJobs, OpenJobs, Backlog, BlockedSchedule, NoScheduler,
		FailedReload, WrongFile, DifferentFiles, LostPause, UndeclaredPipeline,
		BlockedSteps, UnmetNeed, OutdatedSteps, MissingPeriods, DroppedTicks, SlowStep, Purge, NoArchive,
	}
}

// maxPerType is how many problems of one type a status lists.
const maxPerType = 10

// Problem is something that keeps jobs from finishing, or is about to remove them. dlq.StatusProblem documents the fields.
type Problem struct {
	Type           string
	NeedsAttention bool
	Text           string
	Command        []string

	Queue, Kind, Limit, Schedule string
	Job, Tree                    tree.ID

	Count       Count
	Cause       string
	Wait, Drain time.Duration
	PurgeAt     *time.Time
	Finalizers  []tree.ID
	Change      *Change
	OtherHolds  []Change
	Workers     []tree.WorkerID
	Errors      []string

	owner     string // the program that declares an overdue schedule
	anonymous string // Text without the workers, if it names any
	details   Details

	underRepair bool // all that it reports is being made up, so it will pass unless that fails
}

// isSerious reports whether work is lost or wrong and nothing is repairing it, or whether the running workers will never start some job.
// Health checks rely on this, so it leaves out what a healthy system may have, such as backlogs, held jobs, or queues whose workers run
// only at times.
func (p Problem) isSerious() bool {
	switch p.Type {
	case MissingPeriods, DroppedTicks, OutdatedSteps, PurgedChildren, FailedReload, WrongFile:
		return p.NeedsAttention && !p.underRepair
	case UnhandledKind:
		return p.Wait > restartTime
	case DifferentFiles:
		return p.Cause == causeOldCopy // its runs leave out steps; the other causes pass with a deployment
	case EncryptedCondition, UnevenSettings:
		return true
	}
	return false
}

// findings holds the rows from which problems are derived.
type findings struct {
	jobs      []jobGroup
	starts    []startFault
	schedules []lateSchedule
	missing   []missingPeriods
	runs      []unfinishedRun
	longSteps []longStep
	expiring  []expiring
	unwritten []unwritten
	needs     needFindings
	pipelines pipelineFindings
}

// steps returns the statements that fill f. Nil queues means all.
func (f *findings) steps(db *pgdb.DB, queues []string, limit int) []pgdb.Step {
	const inQueues = `$1::text[] IS NULL OR queues <@ $1::text[]`
	args := []any{queues, int32(limit)}
	return slices.Concat([]pgdb.Step{
		{SQL: db.SQL(jobGroupsSQL()), Args: args, Rows: pgdb.ScanRows(&f.jobs, pgx.RowToStructByPos[jobGroup])},
		{SQL: db.SQL(startFaultsSQL), Args: args, Rows: pgdb.ScanRows(&f.starts, pgx.RowToStructByPos[startFault])},
		{SQL: db.SQL(lateSchedulesSQL(inQueues)), Args: args, Rows: pgdb.ScanRows(&f.schedules, pgx.RowToStructByPos[lateSchedule])},
		{SQL: db.SQL(missingPeriodsSQL), Args: args, Rows: pgdb.ScanRows(&f.missing, pgx.RowToStructByPos[missingPeriods])},
		{SQL: db.SQL(unfinishedRunsSQL), Args: args, Rows: pgdb.ScanRows(&f.runs, pgx.RowToStructByPos[unfinishedRun])},
		{SQL: db.SQL(longStepsSQL), Args: args, Rows: pgdb.ScanRows(&f.longSteps, pgx.RowToStructByPos[longStep])},
		{SQL: db.SQL(expiringSQL), Args: args, Rows: pgdb.ScanRows(&f.expiring, pgx.RowToStructByPos[expiring])},
		{SQL: db.SQL(unwrittenSQL), Args: args[:1], Rows: pgdb.ScanRows(&f.unwritten, pgx.RowToStructByPos[unwritten])},
	}, f.needs.steps(db), f.pipelines.steps(db, queues, limit))
}

// problems returns all problems, without their changes: by type, then those that need attention, then the largest.
func (f *findings) problems() []Problem {
	all := slices.Concat(jobProblems(f.jobs), pgdb.Column(f.starts, startFault.problem), f.needs.problems(),
		f.pipelines.addProblems(append(scheduleProblems(f.schedules), missingProblems(f.missing)...)),
		droppedTickProblems(f.runs), slowStepProblems(f.longSteps), addUnwritten(pgdb.Column(f.expiring, expiring.problem), f.unwritten))
	types := ProblemTypes()
	rank := func(p Problem) int {
		if p.NeedsAttention {
			return 2 * slices.Index(types, p.Type)
		}
		return 2*slices.Index(types, p.Type) + 1
	}
	slices.SortFunc(all, func(a, b Problem) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(b.Count.N, a.Count.N), cmp.Compare(a.Text, b.Text))
	})
	return all
}

func (s *Status) readProblems(ctx context.Context, db *pgdb.DB, queues []string, limit int) error {
	var f findings
	var unexamined bool
	beyond := pgdb.Step{SQL: db.SQL(moreJobsSQL), Args: []any{int32(limit)}, Rows: pgdb.ScanRow(&unexamined)}
	var purged []purgedTrees
	var keys []stalledKeys
	var undecided []undecidedLetters
	var spared []postponed
	var possibly []standing.PossiblyOutdated
	steps := append(f.steps(db, queues, limit), beyond, readPurged(db, queues, limit, &purged), readStalledKeys(db, queues, limit, &keys),
		readUndecided(db, queues, limit, &undecided), standing.ReadPossiblyOutdated(db, queues, &possibly), readPostponed(db, queues, limit, &spared))
	if err := db.Batch(ctx, pgdb.TxOptions{Snapshot: true}, steps...); err != nil {
		return err
	}
	if err := addUnhandled(ctx, db, f.missing); err != nil {
		return err
	}
	if err := addAnswers(ctx, db, undecided); err != nil {
		return err
	}
	checker := advice.Checker{DB: db, Queues: queues}
	checkReruns(ctx, checker, undecided)
	if err := f.needs.addCauses(ctx, db, queues); err != nil {
		return err
	}
	if err := addRepairs(ctx, db, purged); err != nil {
		return err
	}
	f.pipelines.addOtherNodes(ctx, db)
	s.WaitingSteps = f.needs.waiting.All
	s.explained.WaitingSteps = f.needs.waiting.Blocked
	for _, m := range f.missing {
		s.MissingPeriods += m.Count
	}
	ListProblems(s, slices.Concat(f.problems(), pgdb.Column(undecided, undecidedLetters.problem), pgdb.Column(purged, purgedTrees.problem),
		pgdb.Column(keys, stalledKeys.problem), possiblyOutdatedProblems(possibly), pgdb.Column(spared, postponed.problem)), unexamined)
	if err := addChanges(ctx, db, s.Problems, limit); err != nil {
		return err
	}
	s.checkAdvice(ctx, checker)
	return s.findRepetitions(ctx, db, queues)
}

// ListProblems gives a new status its problems, of which it lists the first of each type. unexamined says that there may be others.
func ListProblems(s *Status, all []Problem, unexamined bool) {
	listed := map[string]int{}
	for _, p := range all {
		listed[p.Type]++
		if listed[p.Type] > maxPerType {
			s.unlisted = append(s.unlisted, p)
		} else {
			s.Problems = append(s.Problems, p)
		}
	}
	s.unexamined = unexamined
	s.MoreProblems = unexamined || len(s.unlisted) > 0
}

// AllProblems returns what [ListProblems] was given, with the listed problems first.
func AllProblems(s *Status) (all []Problem, unexamined bool) {
	return slices.Concat(s.Problems, s.unlisted), s.unexamined
}

// Problems returns the problems that a status lists, however many there are of a type.
func (r Gauges) Problems(ctx context.Context) ([]Problem, error) {
	var f findings
	if err := r.read(ctx, pgdb.TxOptions{}, f.steps(r.DB, nil, r.Limit)...); err != nil {
		return nil, err
	}
	if err := addUnhandled(ctx, r.DB, f.missing); err != nil {
		return nil, err
	}
	if err := f.needs.addCauses(ctx, r.DB, nil); err != nil {
		return nil, err
	}
	f.pipelines.addOtherNodes(ctx, r.DB)
	return f.problems(), nil
}

// plural returns a count with its noun.
func plural(c Count, noun string) string {
	if c.AtLeast {
		return human.Count(c.N) + "+ " + noun + "s"
	}
	return human.Plural(c.N, noun)
}

// age returns SQL for the time.Duration since a timestamp. It is 0 for NULL.
func age(at string) string { return pgdb.NanosBetween("coalesce("+at+", now())", "now()") }
