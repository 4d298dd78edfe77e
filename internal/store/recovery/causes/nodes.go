package causes

import (
	"cmp"
	"context"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/headline"
)

// List is [deadletter.DeadCauses] for the nodes of [cluster.ReadSpan], which must share [deadletter.Classes].
func List(ctx context.Context, db *pgdb.DB, f deadletter.DeadFilter, limit int) (*deadletter.DeadCauseList, error) {
	if !cluster.HasSpan(ctx) {
		return deadletter.DeadCauses(ctx, db, f, limit)
	}
	lists, err := cluster.ReadSpan(ctx, db, func(db *pgdb.DB) (*deadletter.DeadCauseList, error) { return deadletter.DeadCauses(ctx, db, f, 0) })
	if err != nil {
		return nil, err
	}
	if limit <= 0 || limit > deadletter.MaxDeadCauses {
		limit = deadletter.MaxDeadCauses
	}
	return mergeLists(lists, limit), nil
}

func mergeLists(lists []*deadletter.DeadCauseList, limit int) *deadletter.DeadCauseList {
	out, parts := &deadletter.DeadCauseList{}, map[string][]deadletter.DeadCause{}
	for _, list := range lists {
		out.Total, out.More = out.Total+list.Total, out.More || list.More
		for _, c := range list.Causes {
			parts[c.ID] = append(parts[c.ID], c)
		}
	}
	for _, own := range parts {
		out.Causes = append(out.Causes, mergeCause(own))
	}
	slices.SortFunc(out.Causes, largestFirst)
	out.Causes, out.More, out.Other = out.Causes[:min(limit, len(parts))], out.More || len(parts) > limit, out.Total
	for i, c := range out.Causes {
		out.Other = max(out.Other-c.Count, 0)
		for _, list := range lists { // a node may have more of the cause among those that it did not list
			if list.Other > 0 && !slices.ContainsFunc(list.Causes, func(listed deadletter.DeadCause) bool { return listed.ID == c.ID }) {
				out.Causes[i].Estimated, out.Causes[i].MoreTrees = true, true
			}
		}
	}
	return out
}

func largestFirst(a, b deadletter.DeadCause) int {
	return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.ID, b.ID))
}

// mergeCause adds up the nodes' parts of a cause. Its queues, kinds and reasons begin with those of the largest.
func mergeCause(parts []deadletter.DeadCause) deadletter.DeadCause {
	slices.SortStableFunc(parts, largestFirst)
	sum := parts[0]
	for _, c := range parts[1:] {
		sum.Count, sum.Trees = sum.Count+c.Count, sum.Trees+c.Trees
		sum.Kept += c.Kept
		sum.Estimated, sum.MoreTrees = sum.Estimated || c.Estimated, sum.MoreTrees || c.MoreTrees
		sum.Queues, sum.Kinds, sum.Reasons = appendNew(sum.Queues, c.Queues), appendNew(sum.Kinds, c.Kinds), appendNew(sum.Reasons, c.Reasons)
		if c.First.Before(sum.First) {
			sum.First, sum.FirstAge = c.First, c.FirstAge
		}
		if c.Last.After(sum.Last) {
			sum.Last, sum.LastAge, sum.Sample, sum.Error, sum.Headline = c.Last, c.LastAge, c.Sample, c.Error, c.Headline
		}
		sum.Common = headline.Common(sum.Common, c.Common)
	}
	return sum
}

func appendNew[T comparable](list, more []T) []T {
	for _, v := range more {
		if !slices.Contains(list, v) {
			list = append(list, v)
		}
	}
	return list
}

// readNodes counts first, so that all nodes sample a cause at the same rate.
func readNodes(ctx context.Context, db *pgdb.DB, f deadletter.DeadFilter, limit int) (*Report, error) {
	list, err := List(ctx, db, f, limit)
	if err != nil {
		return nil, err
	}
	nodes, err := cluster.ReadSpan(ctx, db, func(db *pgdb.DB) (found findings, err error) {
		err = deadletter.ScanCauses(ctx, db, f, 1, func(s *deadletter.CauseScan) error {
			if s.Total > 0 {
				found, err = examine(ctx, s, list.Causes)
			}
			return err
		})
		return found, err
	})
	if err != nil {
		return nil, err
	}
	nodes = slices.DeleteFunc(nodes, func(found findings) bool { return found.samples == nil })
	var all findings
	for i, c := range list.Causes {
		pooled, set := &sample{DeadCause: c}, &causeSet{causes: []int{i}, count: c.Count}
		for _, node := range nodes {
			own := node.samples[i]
			pooled.letters, pooled.byText, pooled.encoding = append(pooled.letters, own.letters...), pooled.byText || own.byText, own.encoding
		}
		slices.SortFunc(pooled.letters, newestFirst)
		for _, node := range nodes {
			for _, job := range node.sets[i].jobs {
				job.weight *= float64(len(node.samples[i].letters)) / float64(len(pooled.letters))
				set.jobs = append(set.jobs, job)
			}
		}
		all.samples, all.sets = append(all.samples, pooled), append(all.sets, set)
	}
	return all.report(*list), nil
}
