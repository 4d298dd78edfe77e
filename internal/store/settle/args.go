package settle

import (
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

func FenceArgs(endings []*Outcome) (ids, seqs []int64) {
	ids, seqs = make([]int64, len(endings)), make([]int64, len(endings))
	for i, e := range endings {
		ids[i], seqs[i] = int64(e.ID), e.Seq
	}
	return ids, seqs
}

func CompleteArgs(worker tree.WorkerID, endings []*Outcome) []any {
	ids, seqs := FenceArgs(endings)
	return []any{
		ids, seqs, int64(worker),
		pgdb.Column(endings, func(e *Outcome) bool { return e.End == Cancelled }),
		pgdb.SparseColumn(endings, func(e *Outcome) *string { return pgdb.OrNull(string(e.Result)) }),
		pgdb.SparseColumn(endings, func(e *Outcome) *string { return pgdb.OrNull(e.Error) }),
		pgdb.Column(endings, func(e *Outcome) bool { return e.Keep }),
	}
}

func DeadLetterArgs(worker tree.WorkerID, endings []*Outcome) []any {
	ids, seqs := FenceArgs(endings)
	return []any{
		ids, seqs, int64(worker),
		pgdb.Column(endings, func(e *Outcome) string { return string(e.Reason) }),
		pgdb.Column(endings, func(e *Outcome) string { return string(e.Outcome) }),
		pgdb.Column(endings, func(e *Outcome) string { return e.Error }),
		pgdb.SparseColumn(endings, func(e *Outcome) *string { return pgdb.OrNull(e.Stack) }),
		pgdb.Column(endings, func(e *Outcome) string { return tree.Fingerprint(e.Error) }),
	}
}

func RescheduleArgs(worker tree.WorkerID, endings []*Outcome) []any {
	ids, seqs := FenceArgs(endings)
	one := func(yes bool) int32 {
		if yes {
			return 1
		}
		return 0
	}
	return []any{
		ids, seqs, int64(worker),
		pgdb.SparseColumn(endings, func(e *Outcome) *int64 {
			if e.End == Released && e.Delay == 0 {
				return nil
			}
			us := pgdb.MicrosUp(e.Delay)
			return &us
		}),
		pgdb.Column(endings, func(e *Outcome) int32 { return one(e.End != Retry) }),
		pgdb.Column(endings, func(e *Outcome) int32 { return one(e.End == Snoozed && e.Circuit == "") }),
		pgdb.SparseColumn(endings, func(e *Outcome) *string { return pgdb.OrNull(string(e.Outcome)) }),
		pgdb.SparseColumn(endings, func(e *Outcome) *string {
			if e.Outcome == "" {
				return nil
			}
			return &e.Error
		}),
		pgdb.SparseColumn(endings, func(e *Outcome) *string { return pgdb.OrNull(e.Stack) }),
		pgdb.SparseColumn(endings, func(e *Outcome) *string { return pgdb.OrNull(e.Circuit) }),
	}
}

func StopArgs(worker tree.WorkerID, endings []*Outcome) []any {
	ids, seqs := FenceArgs(endings)
	return []any{
		ids, seqs, int64(worker),
		pgdb.SparseColumn(endings, func(e *Outcome) *string { return pgdb.OrNull(string(e.Outcome)) }),
		pgdb.Column(endings, func(e *Outcome) string { return e.Error }),
		pgdb.SparseColumn(endings, func(e *Outcome) *string { return pgdb.OrNull(e.Stack) }),
	}
}
