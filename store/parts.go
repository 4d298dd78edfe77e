package store

import "context"

// sizes holds the batch sizes of multi-row transactions, which shrink when the server cancels them.
type sizes struct {
	trial   BatchSize // jobs in a trial claim
	restore BatchSize // trees
	remove  BatchSize // dead letters
	bulk    BatchSize // entries per bulk step, for transaction_timeout, which closes the connection despite savepoints
	closing BatchSize // jobs ended or asked to stop
	steer   BatchSize // jobs
	rescue  BatchSize // jobs of a dead worker
	unpark  BatchSize // jobs unparked
	errors  BatchSize // error rows examined by a purge
	audit   BatchSize // audit rows examined by a purge
	history BatchSize // pages examined by a purge
	folds   BatchSize // changes of tallies
}

// inParts calls do for all items, in batches as large as the server allows. A batch that is rejected or times out is
// retried in halves. An item that fails by itself is passed to alone; if that returns an error, inParts stops.
func inParts[T any](size *BatchSize, all []T, do func([]T) error, alone func(T, error) error) error {
	for len(all) > 0 {
		n := size.Of(len(all))
		part := all[:n]
		all = all[n:]
		err := do(part)
		if err == nil {
			size.Through(n)
			continue
		}
		if IsStatementCancelled(err) {
			size.CutOff(n)
		}
		switch {
		case !ofOneTree(err):
			return err
		case n == 1:
			err = alone(part[0], err)
		default:
			if err = inParts(size, part[:n/2], do, alone); err == nil {
				err = inParts(size, part[n/2:], do, alone)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// upTo processes up to n rows, in batches as large as the server allows. do finds the rows itself and returns their
// number; a short batch is the last.
func upTo(ctx context.Context, size *BatchSize, n int, do func(n int) (int, error)) error {
	for n > 0 {
		most := size.Of(n)
		found, err := do(most)
		switch {
		case err == nil:
			size.Through(found)
			if n -= found; found < most {
				return nil
			}
		case !IsStatementCancelled(err) || most == 1 || ctx.Err() != nil:
			return err
		default:
			size.CutOff(most)
		}
	}
	return nil
}
