package main

import (
	"context"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/bench/drive"
)

// pinSQL keeps the loop to index lookups. A plan made while the tables were nearly empty would scan them in every round.
const pinSQL = `SET enable_seqscan = off; SET jit = off`

// resultsSQL reads the results of the given parents' children.
const resultsSQL = `SELECT parent, value FROM result WHERE parent = ANY ($1)`

// When tasks finish, their results are stored for their parents, whose counters go down.
const (
	deleteResultsSQL = `DELETE FROM result WHERE parent = ANY ($1)`
	insertResultsSQL = `INSERT INTO result SELECT * FROM unnest($1::bigint[], $2::bigint[], $3::text[])`
	// countSQL has no join, which would walk all of task_pkey if the table was analyzed when nearly empty.
	countSQL = `UPDATE task SET pending = pending - ($2::int[])[array_position($1::bigint[], id)] WHERE id = ANY ($1)`
)

// round claims, runs and ends one batch.
func (s *system) round(ctx context.Context, conn *pgx.Conn, h drive.Handler) error {
	begin := &pgx.Batch{}
	begin.Queue("BEGIN")
	var tasks []row
	begin.Queue(s.claimSQL, batch).Query(func(rows pgx.Rows) (err error) {
		tasks, err = pgx.CollectRows(rows, pgx.RowToStructByPos[row])
		return err
	})
	for _, text := range s.afterClaim {
		begin.Queue(text)
	}
	if err := conn.SendBatch(ctx, begin).Close(); err != nil {
		return err
	}
	end := &pgx.Batch{}
	if len(tasks) > 0 {
		if err := s.do(ctx, conn, h, tasks, end); err != nil {
			return err
		}
	} else {
		defer func() { <-time.After(time.Millisecond) }()
	}
	end.Queue("COMMIT")
	return conn.SendBatch(ctx, end).Close()
}

// do calls the handlers, and queues what is to be written.
func (s *system) do(ctx context.Context, conn *pgx.Conn, h drive.Handler, tasks []row, end *pgx.Batch) error {
	ids := make([]int, len(tasks))
	for i, t := range tasks {
		ids[i] = t.ID
	}
	if s.env.Task.Levels == 0 {
		var dead []int
		for _, id := range ids {
			if h.Run(id) != nil {
				dead = append(dead, id)
			}
		}
		if len(dead) > 0 {
			end.Queue(s.deadSQL, dead)
			return nil
		}
		end.Queue(s.endSQL, ids)
		return nil
	}
	end.Queue(s.endSQL, ids)
	type read struct{ results, sum int }
	gathered := map[int]read{}
	rows, err := conn.Query(ctx, resultsSQL, ids)
	if err != nil {
		return err
	}
	var parent int
	var value string
	if _, err := pgx.ForEachRow(rows, []any{&parent, &value}, func() error {
		size, err := strconv.Atoi(value)
		got := gathered[parent]
		gathered[parent] = read{got.results + 1, got.sum + size}
		return err
	}); err != nil {
		return err
	}
	var parents, children []int
	var values []string
	for _, t := range tasks {
		got, isParent := gathered[t.ID]
		if isParent {
			err = h.Gather(t.ID, got.results, got.sum)
		} else {
			err = h.Run(t.ID)
		}
		if err != nil {
			return err
		}
		if t.Parent != nil {
			parents, children, values = append(parents, *t.Parent), append(children, t.ID), append(values, strconv.Itoa(1+got.sum))
		}
	}
	if len(gathered) > 0 {
		end.Queue(deleteResultsSQL, ids)
	}
	if len(parents) > 0 {
		end.Queue(insertResultsSQL, parents, children, values)
		distinct, counts := tally(parents)
		end.Queue(countSQL, distinct, counts)
	}
	return nil
}

// tally returns the distinct ids, and how often each occurs.
func tally(ids []int) (distinct, counts []int) {
	seen := map[int]int{}
	for _, id := range ids {
		seen[id]++
	}
	for id, n := range seen {
		distinct, counts = append(distinct, id), append(counts, n)
	}
	return distinct, counts
}
