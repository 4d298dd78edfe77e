package localrun

import (
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
)

// The cost and the length of a variable's hash.
const (
	hashRounds = 20_000
	hashBytes  = 16
)

// variables maps the names of environment variables to hashes of their values.
type variables map[string]string

// hash converts a list of NAME=VALUE. A value may be a password, so the hash is slow, and salted with the run's name.
func (r *Run) hash(env ...string) (variables, error) {
	hashes := variables{}
	for _, variable := range env {
		if r.hashes[variable] == "" {
			sum, err := pbkdf2.Key(sha256.New, variable, []byte(digest(r.identity())), hashRounds, hashBytes)
			if err != nil {
				return nil, err
			}
			r.hashes[variable] = hex.EncodeToString(sum)
		}
		name, _, _ := strings.Cut(variable, "=")
		hashes[name] = r.hashes[variable]
	}
	return hashes, nil
}

// difference lists the names by which the variables of an invocation differ from those of a run.
type difference struct{ changed, added, dropped []string }

func (d difference) isEmpty() bool { return len(d.changed)+len(d.added)+len(d.dropped) == 0 }

func (v variables) compare(now variables) (d difference) {
	for _, name := range slices.Sorted(maps.Keys(v.with(now))) {
		switch {
		case v[name] == "":
			d.added = append(d.added, name)
		case now[name] == "":
			d.dropped = append(d.dropped, name)
		case v[name] != now[name]:
			d.changed = append(d.changed, name)
		}
	}
	return d
}

// with returns the variables of both, preferring those of newer.
func (v variables) with(newer variables) variables {
	both := variables{}
	maps.Copy(both, v)
	maps.Copy(both, newer)
	return both
}

// compareEnv compares --env with that of a run. A flag that overrides a value in the file changes that value when it is
// added or dropped.
func (r *Run) compareEnv(rec *record) (difference, error) {
	d := rec.Env.compare(r.env)
	if rec.Env == nil {
		return d, nil
	}
	flags := rec.Env.with(r.env)
	for _, name := range slices.Concat(d.added, d.dropped) {
		inFile, err := r.hashesInFile(name)
		if err != nil {
			return d, err
		}
		if slices.ContainsFunc(inFile, func(hash string) bool { return hash != flags[name] }) {
			d.changed = append(d.changed, name)
		}
	}
	isChanged := func(name string) bool { return slices.Contains(d.changed, name) }
	d.added, d.dropped = slices.DeleteFunc(d.added, isChanged), slices.DeleteFunc(d.dropped, isChanged)
	return d, nil
}

// hashesInFile returns the hashes of the values that steps and kinds give a variable.
func (r *Run) hashesInFile(name string) (hashes []string, err error) {
	kinds := slices.Clone(r.Kinds)
	for _, s := range r.WithInner() {
		kinds = append(kinds, &s.Kind)
	}
	for _, kind := range slices.DeleteFunc(kinds, func(k *workconfig.Kind) bool { return k.Command == nil }) {
		set, err := r.hash(named(kind.Command.Env, name)...)
		if err != nil {
			return nil, err
		}
		hashes = slices.AppendSeq(hashes, maps.Values(set))
	}
	return hashes, nil
}

// named returns the entries of a list of NAME=VALUE that have a name.
func named(env []string, name string) []string {
	return slices.DeleteFunc(slices.Clone(env), func(variable string) bool { return !strings.HasPrefix(variable, name+"=") })
}

// recordEnv adds the invocation's variables to the record, and warns of those that differ. A dropped variable stays in the
// record, because completed steps have used its value.
func (r *Run) recordEnv() error {
	rec := r.record
	d, err := r.compareEnv(rec)
	if err != nil {
		return err
	}
	passed, err := r.hash(r.Passed...)
	if err != nil {
		return err
	}
	maps.DeleteFunc(passed, func(name, _ string) bool { return r.env[name] != "" })
	warn := func(how string, names []string) {
		if len(names) > 0 && r.continues {
			r.Note("warning: tree %d %s %s; what it has completed does not run again", rec.Tree, how, strings.Join(names, ", "))
		}
	}
	if rec.Env == nil {
		warn("was started by a release that did not record --env, so it may have had another value of", d.added)
	} else {
		warn("ran without", d.added)
	}
	warn("ran with variables that this command does not set:", d.dropped)
	warn("ran with another value of", slices.Concat(d.changed, rec.Passed.compare(passed).changed))
	for _, name := range d.changed { // the user has accepted the new value, which may be that of the file
		delete(rec.Env, name)
	}
	rec.Env, rec.Passed = rec.Env.with(r.env), passed
	return nil
}
