package ops

import "context"

// DueDead counts the dead letters that are past their retention.
func (s *Session) DueDead(ctx context.Context) (total int64, err error) {
	counts, err := Each(ctx, s, func(node *Session) (int64, error) { return node.Store.DueDead(ctx) })
	for _, n := range counts {
		total += n
	}
	return total, err
}
