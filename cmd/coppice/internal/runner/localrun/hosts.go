package localrun

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/store/access/idempotency"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/backlog"
	"github.com/coppicehq/coppice/store"
)

// A run belongs to the host on which it began, because its completed steps have usually left files there. A new container may have
// the same files and another name, so the user can continue the run elsewhere. It then keeps its record, its queue and its lock.

// The most records that a search for the runs of other hosts reads, and the most hosts whose runs it compares.
const (
	maxSearched = 200
	maxHosts    = 10
)

// identity is what the names of the run's records and locks are made from.
func (r *Run) identity() string { return fmt.Sprintf("%q %s", cmp.Or(r.origin, r.Host), r.Identity) }

// setOrigin selects the host whose records the invocation uses; "" is its own. The hashes of values depend on that.
func (r *Run) setOrigin(host string) (err error) {
	r.origin = host
	r.hashes = map[string]string{}
	if r.params, err = r.hash(assignments(r.Values)...); err != nil {
		return err
	}
	r.env, err = r.hash(r.Env...)
	return err
}

// recordHost lets other hosts find the record.
func (r *Run) recordHost() {
	rec := r.record
	rec.Identity = digest(r.Identity)
	rec.Origin = cmp.Or(r.origin, r.Host)
	if last := cmp.Or(rec.LastHost, rec.Origin); last != r.Host {
		r.Note("warning: tree %d ran on host %s; what it has completed does not run again, even if its files are not here", rec.Tree, last)
	}
	rec.LastHost = r.Host
}

// foreignRun is a run of the same command that began on another host.
type foreignRun struct {
	*candidate
	origin      string
	otherParams string // from [Run.describeOther]; "": it has the invocation's
}

// findElsewhere takes the record of a run of another host, if the user wants to continue one. Otherwise it names such runs.
func (r *Run) findElsewhere(ctx context.Context) (found bool, err error) {
	runs, err := r.foreignRuns(ctx)
	if err != nil || len(runs) == 0 {
		return false, err
	}
	chosen, err := r.chooseForeign(ctx, runs)
	if err != nil || chosen == nil {
		return false, err
	}
	r.Continue = chosen.Tree
	if err := r.setOrigin(chosen.origin); err != nil {
		return false, err
	}
	return true, r.find(ctx)
}

// chooseForeign returns the run of --continue, or one that this host has continued last, or one that the user accepts, or nil.
func (r *Run) chooseForeign(ctx context.Context, runs []*foreignRun) (*foreignRun, error) {
	fits := func(f *foreignRun) bool { return r.Continue == 0 && f.otherParams == "" && len(f.changed) == 0 }
	newest, err := search(ctx, r.db, fmt.Sprintf(`"identity":%q`, digest(r.Identity)), 1)
	if err != nil {
		return nil, err
	}
	isNewest := func(f *foreignRun) bool { return len(newest) == 0 || newest[0].Tree <= f.Tree }
	for _, f := range runs {
		if f.Tree == r.Continue || (fits(f) && f.LastHost == r.Host && isNewest(f)) {
			return f, nil
		}
	}
	runs = slices.DeleteFunc(runs, func(f *foreignRun) bool {
		return f.Finished || !f.hasWork || (r.ByRows && f.common == 0) || (!f.live && !isNewest(f))
	})
	for _, f := range runs[:min(len(runs), maxNamedRuns)] {
		situation := fmt.Sprintf("tree %d is an unfinished run of this command on host %s", f.Tree, cmp.Or(f.LastHost, f.origin))
		if f.otherParams != "" {
			r.Note("%s: it %s, and add --continue %d", situation, f.otherParams, f.Tree)
			continue
		}
		r.Note("%s; to continue it here, add --continue %d", situation, f.Tree)
		if r.Ask != nil && fits(f) && isNewest(f) {
			yes, err := r.Ask(ctx, fmt.Sprintf("Continue tree %d and reuse its results, instead of starting a separate run?", f.Tree))
			if yes || err != nil {
				return f, err
			}
		}
		if f.live {
			r.Note("to abandon it, run coppice tree cancel %d", f.Tree)
		}
	}
	if len(runs) > maxNamedRuns {
		rest := pgdb.Column(runs[maxNamedRuns:], func(f *foreignRun) *candidate { return f.candidate })
		r.Note("other unfinished runs on other hosts: %s", treesOf(rest))
	}
	return nil, nil
}

// foreignRuns returns the runs of other hosts that are not over, beginning with the host that was active last.
func (r *Run) foreignRuns(ctx context.Context) (runs []*foreignRun, err error) {
	hosts, err := r.otherHosts(ctx)
	if err != nil || len(hosts) == 0 {
		return nil, err
	}
	for _, host := range hosts {
		if err := r.setOrigin(host); err != nil {
			return nil, err
		}
		_, candidates, err := r.survey(ctx)
		if err != nil && (r.Continue != 0 || !errors.Is(err, payload.ErrDecrypt)) { // another host may have other keys
			return nil, err
		}
		for _, c := range candidates {
			f := &foreignRun{candidate: c, origin: host}
			if r.isOtherRun(c.record) {
				f.otherParams = r.describeOther(ctx, c)
			}
			runs = append(runs, f)
		}
	}
	return runs, r.setOrigin("")
}

// otherHosts returns the hosts on which the run of --continue or an unfinished run of the command may have begun.
func (r *Run) otherHosts(ctx context.Context) (hosts []string, err error) {
	continued, err := r.searchContinued(ctx, r.db)
	if err != nil {
		return nil, err
	}
	unfinished, err := search(ctx, r.db, `"finished":false`, maxSearched)
	if err != nil {
		return nil, err
	}
	for _, rec := range slices.Concat(continued, unfinished) {
		if len(hosts) == maxHosts || (rec.Identity != "" && rec.Identity != digest(r.Identity)) {
			continue
		}
		host, err := r.originOf(ctx, rec)
		if err != nil {
			return nil, err
		}
		if host != "" && host != r.Host && !slices.Contains(hosts, host) {
			hosts = append(hosts, host)
		}
	}
	return hosts, nil
}

// originOf returns the host on which a run began, or "" if that is unknown. A run of 0.4.0 has it only as the last word of
// [Run.Repeat].
func (r *Run) originOf(ctx context.Context, rec *record) (string, error) {
	if rec.Origin != "" {
		return rec.Origin, nil
	}
	root, err := r.store.Job(ctx, rec.Tree)
	if errors.Is(err, store.ErrNotFound) {
		return "", nil
	} else if err != nil {
		return "", err
	}
	var meta map[string]string
	_ = json.Unmarshal(root.Meta, &meta) // it may have none
	command := meta[backlog.LocalRunCommand]
	return strings.TrimSuffix(command[strings.LastIndex(command, " ")+1:], ")"), nil
}

// searchContinued returns the record of the tree of --continue, if there is one.
func (r *Run) searchContinued(ctx context.Context, db *pgdb.DB) ([]*record, error) {
	if r.Continue == 0 {
		return nil, nil
	}
	return search(ctx, db, fmt.Sprintf(`{"tree":%s,"shape":`, encode(r.Continue)), 1)
}

// search returns the records of any command and host whose JSON contains a text, beginning with the one that was written last.
func search(ctx context.Context, db *pgdb.DB, text string, limit int) (found []*record, err error) {
	values, err := idempotency.Search(ctx, db, text, limit)
	for _, value := range values {
		if rec := new(record); json.Unmarshal([]byte(value), rec) == nil && rec.Shape != "" { // imports have records too
			found = append(found, rec)
		}
	}
	return found, err
}
