package store

import "github.com/coppicehq/coppice/tree"

func fenceArgs(endings []*Ending) (ids, seqs []int64) {
	ids, seqs = make([]int64, len(endings)), make([]int64, len(endings))
	for i, e := range endings {
		ids[i], seqs[i] = int64(e.ID), e.Seq
	}
	return ids, seqs
}

func completeArgs(worker tree.WorkerID, endings []*Ending) []any {
	ids, seqs := fenceArgs(endings)
	return []any{
		ids, seqs, int64(worker),
		column(endings, func(e *Ending) bool { return e.End == EndCancelled }),
		sparseColumn(endings, func(e *Ending) *string { return orNull(string(e.Result)) }),
		sparseColumn(endings, func(e *Ending) *string { return orNull(e.Error) }),
		column(endings, func(e *Ending) bool { return e.Keep }),
	}
}

func deadLetterArgs(worker tree.WorkerID, endings []*Ending) []any {
	ids, seqs := fenceArgs(endings)
	return []any{
		ids, seqs, int64(worker),
		column(endings, func(e *Ending) string { return string(e.Reason) }),
		column(endings, func(e *Ending) string { return string(e.Outcome) }),
		column(endings, func(e *Ending) string { return e.Error }),
		sparseColumn(endings, func(e *Ending) *string { return orNull(e.Stack) }),
		column(endings, func(e *Ending) string { return tree.Fingerprint(e.Error) }),
	}
}

func rescheduleArgs(worker tree.WorkerID, endings []*Ending) []any {
	ids, seqs := fenceArgs(endings)
	one := func(yes bool) int32 {
		if yes {
			return 1
		}
		return 0
	}
	return []any{
		ids, seqs, int64(worker),
		sparseColumn(endings, func(e *Ending) *int64 {
			if e.End == EndReleased && e.Delay == 0 {
				return nil
			}
			us := microsUp(e.Delay)
			return &us
		}),
		column(endings, func(e *Ending) int32 { return one(e.End != EndRetry) }),
		column(endings, func(e *Ending) int32 { return one(e.End == EndSnoozed && e.Circuit == "") }),
		sparseColumn(endings, func(e *Ending) *string { return orNull(string(e.Outcome)) }),
		sparseColumn(endings, func(e *Ending) *string {
			if e.Outcome == "" {
				return nil
			}
			return &e.Error
		}),
		sparseColumn(endings, func(e *Ending) *string { return orNull(e.Stack) }),
		sparseColumn(endings, func(e *Ending) *string { return orNull(e.Circuit) }),
	}
}

func stopArgs(worker tree.WorkerID, endings []*Ending) []any {
	ids, seqs := fenceArgs(endings)
	return []any{
		ids, seqs, int64(worker),
		sparseColumn(endings, func(e *Ending) *string { return orNull(string(e.Outcome)) }),
		column(endings, func(e *Ending) string { return e.Error }),
		sparseColumn(endings, func(e *Ending) *string { return orNull(e.Stack) }),
	}
}
