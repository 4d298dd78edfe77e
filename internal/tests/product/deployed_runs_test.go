//go:build unix

package product

import (
	"slices"
	"testing"

	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

const actionsPerDeployment = 40

func TestPipelinesOnWorkersKeepTheirPromises(t *testing.T) {
	testspeed.Slow(t)
	search{usual: 1}.start(t, 1, func() func(*trial) { return runDeployment })
}

// deployment is a trial with a database of its own, a pipeline file, and a "coppice work" process that serves the file.
//
// Every program waits until the trial tells it how to end, and the worker has a slot for each. So the deployment comes to rest after
// every action, in a state that does not depend on timing. The queue is paused during an action, which keeps what the action
// has changed apart from what the worker then does.
type deployment struct {
	*trial
	deployedLedger
	db     *testdb.DB
	store  *store.Store
	dir    string
	env    map[string]string // of every command
	worker *workerProcess
	paused bool

	file        pipelineFile
	schedules   map[string]paramValues // the defaults that each gives to its runs
	jobs        map[tree.ID]*storedJob // when the deployment last came to rest
	failureRate float64                // of programs
}

func runDeployment(tr *trial) {
	d := &deployment{trial: tr, deployedLedger: newDeployedLedger(), failureRate: oneOf(tr, 0.15, 0.3, 0.45)}
	d.install()
	d.exec(faultsSQL)
	d.exec(longDelaysSQL)
	d.deployFirstFile()
	actions := slices.Concat(d.runActions(), d.workerActions(), d.operatorActions())
	for _, a := range actions {
		d.events.expect(a.name)
	}
	for _, event := range []string{eventFailureJob, eventInterrupted, eventReadFailed, eventExpired, eventAdviceFollowed, eventParamMissing} {
		d.events.expect(event)
	}
	d.pause()
	d.act(d.backfill)
	d.perform(actions, actionsPerDeployment, d.act)
	d.failureRate = 0
	d.endAllPrograms()
	d.stopWorker()
	if otherCommand() == "" { // the check needs this version's schema
		testcheck.AssertInvariants(d.t, d.store)
	}
	d.db.AssertNoDeadlocks(d.t)
}

// act does something, and usually lets the worker react. Otherwise the next action meets jobs that are ready.
func (d *deployment) act(do func() bool) bool {
	before := len(d.history)
	done := do()
	if len(d.history) > before && d.chance(0.85) {
		d.work()
	}
	return done
}

// work lets the worker start all that it can, sometimes after a fault.
func (d *deployment) work() {
	if d.chance(0.15) {
		d.duringFault(d.serve)
	}
	d.serve()
	d.skipDelays()
}

// oneFanOutSQL delays all but the first of the steps that are about to add their rows. Otherwise a race would decide whose rows are
// newer, and supersede the others.
const oneFanOutSQL = `UPDATE {s}.jobs SET state = 'scheduled' WHERE id IN (
	SELECT id FROM {s}.jobs WHERE state = 'ready' AND round = 0 AND child_key = '` + rowsStep + `' ORDER BY id OFFSET 1)`

// serve opens the queue until the deployment is at rest.
func (d *deployment) serve() {
	d.exec(oneFanOutSQL)
	d.check(d.store.ResumeQueue(d.ctx(), pipelineName, operator()))
	d.paused = false
	d.observe(nil)
	d.pause()
}

func (d *deployment) pause() {
	d.check(d.store.PauseQueue(d.ctx(), pipelineName, operator()))
	d.paused = true
}

// longDelaysSQL makes every delay long, so that skipDelays ends it and the real clock does not. It stays below a minute, from which
// on_failure would no longer wait for the delayed job.
const longDelaysSQL = `CREATE FUNCTION faults.delay() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
	NEW.run_at := now() + interval '55 seconds';
	RETURN NEW;
END $$;
CREATE TRIGGER long_delay BEFORE UPDATE ON {s}.jobs FOR EACH ROW WHEN (NEW.state = 'scheduled') EXECUTE FUNCTION faults.delay()`

// skipDelays runs the delayed jobs, until only those are left that delay themselves again, as on_failure does while its run is active.
func (d *deployment) skipDelays() {
	for before := -1; before != len(d.history); {
		before = len(d.history)
		if d.exec(`UPDATE {s}.jobs SET state = 'ready', run_at = now() WHERE state = 'scheduled' AND NOT held`) > 0 {
			d.serve()
		}
	}
}
