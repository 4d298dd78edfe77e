package main

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/bench/drive"
	"github.com/coppicehq/coppice/engine"
)

func (s *system) NewTxClient() (drive.InsertTx, error) {
	client, err := engine.NewClient(s.env.Pool, engine.ClientConfig{})
	return func(ctx context.Context, tx pgx.Tx, n int) error {
		_, err := client.InTx(tx).Insert(ctx, s.job(n))
		return err
	}, err
}
