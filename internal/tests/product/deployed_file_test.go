//go:build unix

package product

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"time"
)

const (
	pipelineName   = "sales" // also of its queue and its own schedule
	secondSchedule = "sales-us"
	pipelinePath   = "sales.yaml"
	optionalStep   = "audit"  // comes and goes with changes of the file
	optionalParam  = "target" // likewise
)

// waitingProgram is what every step runs. It records its start, and waits for its exit code on a pipe.
const waitingProgram = `pipe="pipe.$COPPICE_JOB_ID.$COPPICE_FENCING_TOKEN"
mkfifo "$pipe"
exec 3<> "$pipe"
printf '{"job": %s, "claim": %s, "params": {"day": "%s", "region": "%s", "target": "%s"}}\n' \
	"$COPPICE_JOB_ID" "$COPPICE_FENCING_TOKEN" "$day" "$region" "$target" >> ledger
read -r code <&3
echo "$pipe"
exit "$code"
`

// paramValues holds params by name.
type paramValues map[string]string

func (p paramValues) with(name, value string) paramValues {
	changed := paramValues{}
	maps.Copy(changed, p)
	changed[name] = value
	return changed
}

// pipelineFile is the file that the worker serves. All its steps have one attempt.
type pipelineFile struct {
	version  int
	zone     *time.Location
	defaults paramValues // of the params other than day, which is the day before the tick
	steps    map[string]object
}

func (d *deployment) deployFirstFile() {
	zone, err := time.LoadLocation(oneOf(d, "UTC", "Asia/Kolkata", "America/Los_Angeles"))
	d.check(nil, err)
	d.file = pipelineFile{zone: zone, defaults: paramValues{}, steps: map[string]object{}}
	for _, name := range []string{"fetch", rowsStep, "pay"} {
		d.addStep(name)
	}
	rows := d.file.steps[rowsStep]
	rows["each"] = "shops.jsonl"
	d.changeRows()
	if d.chance(0.6) {
		rows["tolerate"] = 1
	}
	if d.chance(0.5) {
		d.file.defaults[optionalParam] = d.newValue()
	}
	d.write("step.sh", waitingProgram)
	d.write("ledger", "")
	d.schedules = map[string]paramValues{}
	d.deploy()
	d.mustRun("schedule", "create", secondSchedule, "--job", d.path(pipelinePath), "--param", "region=us", "--yes")
	d.schedules[secondSchedule] = d.file.defaults.with("region", "us")
}

func (d *deployment) randomProgram() object {
	return oneOf(d, object{"command": []string{"sh", "step.sh"}}, object{"script": ". ./step.sh"})
}

func (d *deployment) addStep(name string) {
	step := d.randomProgram()
	if after := slices.DeleteFunc(d.stepNames(), func(string) bool { return d.chance(0.4) }); len(after) > 0 {
		step["after"] = after
	}
	d.file.steps[name] = step
}

func (d *deployment) stepNames() []string { return slices.Sorted(maps.Keys(d.file.steps)) }

// changeRows writes the rows that runs read from now on, so that only some rows of a night have a successor.
func (d *deployment) changeRows() bool {
	shops := oneOf(d, "ab", "ac", "ba", "abc")
	d.logf("the shops are now %q", shops)
	var text []byte
	for _, shop := range shops {
		text = fmt.Appendf(text, `{"shop": "%c"}`+"\n", shop)
	}
	d.write("shops.jsonl", string(text))
	return true
}

// changeFile replaces the worker by one whose file has gained or lost a step or a param.
func (d *deployment) changeFile() bool {
	d.stopWorker()
	changesStep := d.chance(0.5)
	switch {
	case changesStep && d.file.steps[optionalStep] == nil:
		d.addStep(optionalStep)
	case changesStep:
		delete(d.file.steps, optionalStep)
	case d.file.defaults[optionalParam] == "":
		d.file.defaults[optionalParam] = d.newValue()
	default:
		delete(d.file.defaults, optionalParam)
	}
	d.deploy()
	return true
}

// deploy writes the next version of the file, and starts a worker for it. Each version has another default for region, so that
// a program shows whether its value came from the run or from the file.
func (d *deployment) deploy() {
	d.file.version++
	d.file.defaults["region"] = fmt.Sprint("eu", d.file.version)
	params := object{"day": object{"date": "-1d"}}
	for name, value := range d.file.defaults {
		params[name] = value
	}
	text, err := json.Marshal(object{
		"name": pipelineName, "params": params, "steps": d.file.steps, "on_failure": d.randomProgram(),
		// The schedule has ended, so that the real clock starts no run.
		"schedule": object{"cron": "30 2 * * *", "zone": d.file.zone.String(), "end": "2024-12-31", "overlap": "allow", "pace": "1000/s"},
	})
	d.check(nil, err)
	d.logf("deploy %s", text)
	d.write(pipelinePath, string(text))
	const declarations = `SELECT FROM {s}.audit WHERE action IN ('schedule_create', 'schedule_update')`
	before := d.exec(declarations)
	d.startWorker()
	d.await("the worker declares its schedule", func() bool { return d.exec(declarations) > before })
	d.schedules[pipelineName] = maps.Clone(d.file.defaults)
}

func (d *deployment) write(name, text string) {
	d.check(nil, os.WriteFile(d.path(name), []byte(text), 0o600))
}
