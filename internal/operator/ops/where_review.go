package ops

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	sq "github.com/Masterminds/squirrel"

	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/idscan"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/where"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/internal/store/live/signals"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Warn records a likely mistake in the request's filter.
func (s *Session) Warn(text string) {
	s.warnings = append(s.warnings, text)
	if s.OnWarning != nil {
		s.OnWarning(text)
	}
}

// Warnings returns what [Session.Warn] has recorded. A front end adds it to the result.
func (s *Session) Warnings() []string { return s.warnings }

// quickSteps bounds each scan of a quick review, to about 18,000 jobs on each node.
const quickSteps = 3

// ReviewWhere warns of the conditions of a source that do not mean what they seem to. Only the first call of a session counts. With
// quick it reads only the newest jobs, which suits a list. If the action destroys, a condition that selects too much is an
// [*input.FieldError].
func (s *Session) ReviewWhere(ctx context.Context, conditions where.Texts, source Source, quick bool) error {
	return s.review(ctx, conditions.Selection(), source, quick)
}

func (s *Session) review(ctx context.Context, conditions where.Selection, source Source, quick bool) error {
	if len(conditions) == 0 || s.reviewed {
		return nil
	}
	s.reviewed = true
	apart := *s // the request may not need a node that is down
	doubts, err := conditions.Review(ctx, candidates{&apart, source, quick || s.SkipPreview && !s.Destroys})
	if err != nil {
		return fmt.Errorf("check the conditions: %w", err)
	}
	for _, doubt := range doubts {
		if s.Destroys && doubt.Widens {
			return &input.FieldError{Field: "where", Err: errors.New(doubt.Text)}
		}
		s.Warn(doubt.Text)
	}
	return nil
}

// reviewLive is [Session.ReviewWhere] for an action on live jobs or trees.
func (s *Session) reviewLive(ctx context.Context, f storetype.JobFilter, scope store.Scope) error {
	source := LiveSource(f)
	if scope == store.ScopeTree {
		f.Stalled = false // of a tree, this does not describe the root
		source = jobSource(f, sq.And{sq.Expr(`r.parent_id IS NULL`)}, where.Jobs)
	}
	return s.ReviewWhere(ctx, f.Where, source, false)
}

func signalSource(f store.SignalFilter) Source {
	waiting := sq.And{sq.Expr(signals.Waits), sq.Expr(`?::text IN ('', `+signals.NameSQL+`)`, f.Name)}
	return jobSource(storetype.JobFilter{Queues: f.Queues, RootID: f.RootID}, waiting, where.Jobs)
}

// candidates implements [where.Candidates] for all nodes. It reveals nothing of the queues outside the session's scope.
type candidates struct {
	session *Session
	source  Source
	quick   bool
}

// Sample implements [where.Candidates].
func (c candidates) Sample(ctx context.Context, f where.Field, matching where.Selection, enough func(where.Sample) bool) (where.Sample, error) {
	var sample where.Sample
	scope := c.session.Scope
	column, err := idscan.NewColumn(f, scope)
	if err != nil {
		return sample, err
	}
	if _, onRoot := matching.SplitAtRoot(); len(onRoot) > 0 && scope != nil {
		matching = append(slices.Clip(matching), where.Compare("root.queue", where.Equal, scope))
	}
	scans, err := c.session.startScans(ctx, func(ctx context.Context, db *pgdb.DB) (idscan.Query, error) {
		q, err := c.source(ctx, db)
		q.Where = matching
		return q, err
	}, nil)
	if err != nil {
		return sample, err
	}
	var counts idscan.Counts
	for step := 0; remainingIDs(scans) > 0 && !enough(sample) && (!c.quick || step < quickSteps); step++ {
		for _, scan := range scans {
			if err := scan.Count(ctx, column, &counts); err != nil {
				return sample, scan.node.Node.Wrap(err)
			}
		}
		sample = sampleOf(counts)
	}
	sample.Partial = remainingIDs(scans) > 0
	return sample, nil
}

func sampleOf(counts idscan.Counts) where.Sample {
	sample := where.Sample{Other: counts.Other > 0}
	for _, count := range counts.Values {
		if count.Value == nil {
			sample.Missing = true
			continue
		}
		var text string
		if json.Unmarshal(count.Value, &text) != nil {
			text = string(count.Value)
		}
		sample.Texts = append(sample.Texts, text)
	}
	return sample
}

// InUse implements [where.Candidates].
func (c candidates) InUse(ctx context.Context, f where.Field, value string) (bool, error) {
	of := map[string]browse.NameType{"queue": browse.QueueName, "kind": browse.KindName}[strings.TrimPrefix(f.String(), "root.")]
	if scope := c.session.Scope; of == "" || scope != nil {
		return of == browse.QueueName && slices.Contains(scope, value), nil
	}
	found, err := Each(ctx, c.session, func(node *Session) (bool, error) {
		matches, err := browse.FindNames(ctx, node.db(), of, []string{value})
		return len(matches.Unknown) == 0, err
	})
	return slices.Contains(found, true), err
}

// Trees implements [where.Candidates].
func (c candidates) Trees(ctx context.Context, matching where.Selection) (string, error) {
	const maxNamed = 3
	root, err := where.ParseField("root")
	if err != nil {
		return "", err
	}
	sample, err := c.Sample(ctx, root, matching, where.Sample.HasValues)
	if err != nil {
		return "", err
	}
	var trees view.NamedRuns
	for _, text := range sample.Texts[:min(len(sample.Texts), maxNamed)] {
		id, err := strconv.ParseInt(text, 10, 64)
		if err != nil {
			return "", err
		}
		trees = append(trees, view.NamedRun{Tree: tree.ID(id)})
	}
	if err := c.session.LabelRuns(ctx, trees, c.session.Scope); err != nil {
		return "", err
	}
	names := strings.Join(view.List(trees, view.NamedRun.String), ", ")
	if len(sample.Texts) > maxNamed {
		names += " and others"
	}
	return names, nil
}
