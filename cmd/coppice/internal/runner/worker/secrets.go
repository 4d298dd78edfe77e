package worker

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/pipelinefile"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/program"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/secret"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	schedules "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/util/backoff"
	"github.com/coppicehq/coppice/internal/util/faultlog"
)

// secretsInterval is how often a worker looks for the secrets of other workers' files.
const secretsInterval = 5 * time.Second

// namesOf returns the sorted names of variables that are given as NAME=VALUE, or nil.
func namesOf(variables []string) (names []string) {
	for _, variable := range variables {
		name, _, _ := strings.Cut(variable, "=")
		names = append(names, name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// fileKinds returns the kinds in the files of kinds, and for each of their secrets, the kinds of the files that list it.
func (s *setup) fileKinds() (all []string, bySecret map[string][]string) {
	bySecret = map[string][]string{}
	for _, file := range s.configs {
		names := namesOf(file.SecretVariables(nil))
		for _, kind := range file.Kinds {
			all = append(all, kind.Name)
			for _, name := range names {
				bySecret[name] = append(bySecret[name], kind.Name)
			}
		}
	}
	return all, bySecret
}

// secretLearner describes a process that looks for the secrets of other workers' files, which its own programs inherit too.
type secretLearner struct {
	nodes     []int // of a cluster; empty: all
	pipelines []string
	kinds     []string // of its files of kinds
	passed    []string // NAME=VALUE, from --env and "pass_env"
}

// learn gives a masker the variables of this process that the files of any worker list in "secrets". It passes over a node that is
// down, and over a role that may not read the names, since such a role can still run jobs.
func (l *secretLearner) learn(ctx context.Context, db *pgdb.DB, masker *secret.Masker) error {
	read := func(node *pgdb.DB) ([]schedules.SecretName, error) {
		return schedules.SecretNames(ctx, node, l.pipelines, l.kinds)
	}
	names, err := gather(ctx, db, l.nodes, read)
	if len(l.nodes) > 0 {
		atHome, homeErr := cluster.CallHome(ctx, db, read)
		names = append(names, atHome...)
		err = errors.Join(err, homeErr)
	}
	masker.SetShared(secretsAmong(l.ofPrograms(), names), err == nil)
	masker.AddForMasking(secretsAmong(os.Environ(), names)...)
	masker.AddForMasking(secretsAmong(l.passed, names)...)
	if err != nil && (pgdb.IsPermissionDenied(err) || isNodeDown(ctx, db, err)) {
		return nil
	}
	return err
}

// ofPrograms returns the variables that programs get. Another, such as PGPASSWORD=postgres, is in a result only by chance, so it
// fails no job.
func (l *secretLearner) ofPrograms() []string {
	inherited, _ := program.Inherited(os.Environ(), nil)
	return slices.Concat(inherited, l.passed)
}

// secretsAmong returns the variables that have one of the names, as "NAME of OWNER=VALUE", so that an error leads to the file.
func secretsAmong(variables []string, names []schedules.SecretName) (found []string) {
	for _, variable := range variables {
		name, value, _ := strings.Cut(variable, "=")
		if i := slices.IndexFunc(names, func(n schedules.SecretName) bool { return n.Name == name }); i >= 0 {
			owner := cmp.Or(names[i].Owner, "a refused file")
			found = append(found, name+" of "+strings.ReplaceAll(owner, "=", " ")+"="+value)
		}
	}
	return found
}

// LearnSecrets gives the masker of a local run the secrets of the workers' files.
func LearnSecrets(ctx context.Context, db *pgdb.DB, file *pipelinefile.File, masker *secret.Masker) error {
	learner := secretLearner{passed: slices.Concat(file.Env, file.Passed)}
	return learner.learn(ctx, db, masker)
}

func (r *workRun) learnSecrets(ctx context.Context, db *pgdb.DB, config *setup) error {
	if !config.hasCommands() {
		return nil
	}
	return r.secretLearner(config).learn(ctx, db, &r.secrets)
}

// setRefusedSecrets follows a reload. It adds the secrets that the files on disk list, and the running files do not.
func (r *workRun) setRefusedSecrets(listed []string) {
	config := r.config.Load()
	accepted := namesOf(config.secretVariables)
	var refused []schedules.SecretName
	for _, name := range listed {
		if !slices.Contains(accepted, name) {
			refused = append(refused, schedules.SecretName{Name: name})
		}
	}
	r.secrets.SetRefused(secretsAmong(r.secretLearner(config).ofPrograms(), refused))
}

func (r *workRun) secretLearner(config *setup) *secretLearner {
	learner := &secretLearner{nodes: r.nodes}
	learner.kinds, _ = config.fileKinds()
	for _, text := range r.flags.Env {
		variable, _ := program.Variable(text, r.Getenv) // the load has checked it
		learner.passed = append(learner.passed, variable)
	}
	for _, file := range config.configs {
		learner.passed = append(learner.passed, file.Passed...)
	}
	for _, file := range config.pipelines {
		learner.pipelines = append(learner.pipelines, file.Name)
		learner.passed = append(learner.passed, file.Passed...)
	}
	return learner
}

// watchSecrets repeats [workRun.learnSecrets] until ctx ends. It looks more often at first, since workers tend to start together.
func (r *workRun) watchSecrets(ctx context.Context) {
	failures := faultlog.New(r.logger, slog.LevelWarn, "coppice: could not check for the secrets of other workers; trying again", "")
	for pause := 250 * time.Millisecond; backoff.Sleep(ctx, pause) == nil; {
		began := time.Now()
		if err := r.learnSecrets(ctx, pgdb.Of(r.service.Client().Store()), r.config.Load()); err != nil && ctx.Err() == nil {
			failures.Failed(err)
		}
		pause = min(2*pause, max(secretsInterval, 100*time.Since(began)), time.Minute) // the statement reads all schedules
	}
}
