package treedoc

import (
	"encoding/json"
	"errors"
	"strings"

	"github.com/coppicehq/coppice/tree"
)

// failureJob reads the value of on_failure, which is a document of its own.
func (p *parser) failureJob() (*Job, error) {
	var data json.RawMessage
	if err := p.decoder.Decode(&data); err != nil || string(data) == "null" {
		return nil, err
	}
	if p.inFailureJob {
		return nil, p.path.errorf("on_failure", "a failure job cannot have one of its own")
	}
	if err := CheckSize(data, 0, tree.MaxFailureJobs); err != nil {
		return nil, p.path.errorf("on_failure", "%v; let it fan out", err)
	}
	inner, err := newParser(data, false)
	if err != nil {
		return nil, p.path.inFailureJob(err)
	}
	inner.inFailureJob = true
	job, err := inner.job()
	return job, p.path.inFailureJob(err)
}

// inFailureJob completes the path of an error in the failure job of the job at p.
func (p position) inFailureJob(err error) error {
	if invalid, ok := errors.AsType[*Error](err); ok {
		return p.errorf(strings.TrimSuffix("on_failure."+invalid.Path, "."), "%s", invalid.Problem)
	}
	return err
}

// appendFailureOption appends the option for the job's failure job, if it has one.
func (j *Job) appendFailureOption(options []tree.Option, path position) ([]tree.Option, error) {
	if j.OnFailure == nil {
		if len(j.OnFailureWhen) > 0 || j.OnFailureUndoes {
			return nil, path.errorf("on_failure", "required with on_failure_when or on_failure_undoes")
		}
		return options, nil
	}
	node, err := j.OnFailure.Node()
	if err == nil {
		_, err = newPlan(Path, node) // for the path of an error
	}
	if err != nil {
		return nil, path.inFailureJob(err)
	}
	var when []tree.FailureReason
	for _, reason := range j.OnFailureWhen {
		when = append(when, tree.FailureReason(reason))
	}
	if j.OnFailureUndoes {
		return append(options, tree.UndoOnFailure(node, when...)), nil
	}
	return append(options, tree.OnFailure(node, when...)), nil
}

// SetFailureJob sets the fields that define f, unless it is nil. Errors: [*Error].
func (j *Job) SetFailureJob(f *tree.FailureJob) (err error) {
	if f == nil {
		return nil
	}
	j.OnFailureWhen, j.OnFailureUndoes = nil, f.Undoes
	for _, reason := range f.When {
		j.OnFailureWhen = append(j.OnFailureWhen, string(reason))
	}
	j.OnFailure, err = FromPlan(f.Plan)
	return position{}.inFailureJob(err)
}
