package store

import "sync"

// batchGrowth is the fraction by which the size grows after each successful batch. With a constant cost per row, about
// one batch in twelve then times out.
const batchGrowth = 1.0 / 16

// BatchSize adapts the number of rows in one kind of transaction. The server may cancel a slow transaction
// ([IsStatementCancelled]), and the number of rows that fit is not known in advance, since a trigger may be slow. The
// size therefore halves after a cancellation and grows gradually with each success. The zero value imposes no limit. It
// is safe for concurrent use.
type BatchSize struct {
	mu   sync.Mutex // protects following field
	most float64    // 0: no limit; else 1 or more
}

// Of returns how many of n rows the next transaction should have, at least 1 if n is positive.
func (s *BatchSize) Of(n int) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.most == 0 {
		return n
	}
	return min(n, int(s.most))
}

// CutOff notes that a transaction with n rows took too long.
func (s *BatchSize) CutOff(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if half := max(float64(n)/2, 1); s.most == 0 || half < s.most {
		s.most = half
	}
}

// Through records that a transaction with n rows succeeded. It has no effect if n is below the current size.
func (s *BatchSize) Through(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n >= int(s.most) {
		s.most += s.most * batchGrowth
	}
}
