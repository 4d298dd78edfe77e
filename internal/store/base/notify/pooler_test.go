package notify_test

import (
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/notify"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testpooler"
)

func TestListenerJudgesAPoolerWithoutWaitingForAPing(t *testing.T) {
	t.Parallel()
	for mode, want := range map[string]error{"transaction": notify.ErrNotDelivered, "session": context.Canceled} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			k := storetest.New(t)
			config := k.DB.Pool.Config()
			config.ConnConfig.Host = "127.0.0.1"
			config.ConnConfig.Port = testpooler.Start(t, k.DB.URL, "pool_mode = "+mode)
			config.ConnConfig.DefaultQueryExecMode = pgx.QueryExecModeExec
			config.AfterConnect = func(ctx context.Context, conn *pgx.Conn) error { // another worker's test arrives by chance
				_, err := conn.Exec(ctx, `LISTEN "coppice_echo:coppice"; NOTIFY "coppice_echo:coppice"`)
				return err
			}
			s, _ := k.WithConfig(config)
			ctx, cancel := context.WithTimeout(t.Context(), storetest.Timeout)
			defer cancel()
			require.ErrorIs(t, notify.ListenPinging(ctx, pgdb.Of(s), time.Hour, notify.Handlers{Ready: cancel}), want)
		})
	}
}
