package workcmd

import (
	"context"
	"strings"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/worker"
)

// Connect connects with the keys of the environment, and with a pool that is large enough for a service.
func Connect(ctx context.Context, a *app.App) (*worker.Database, error) {
	codec, err := a.Codec()
	if err != nil {
		return nil, err
	}
	db, err := a.Connect(ctx, true)
	if err != nil {
		return nil, err
	}
	db.Codec = codec
	if err := a.SizePoolForWorker(ctx); err != nil {
		return nil, err
	}
	secrets := []string{a.DatabaseURL(), db.Pool.Config().ConnConfig.Password}
	for key := range strings.FieldsSeq(strings.ReplaceAll(a.Env(app.KeysEnv), ",", " ")) {
		_, secret, _ := strings.Cut(key, ":")
		secrets = append(secrets, secret)
	}
	return &worker.Database{
		Pool: db.Pool, Schema: db.Schema, Description: db.Describe(), StoreOfAll: db.StoreOfAll, PollOnly: !app.IsDirect(ctx, db.Pool),
		Secrets: secrets, ProgramEnv: []string{app.SchemaEnv + "=" + db.Schema}, // which may have come from a flag
	}, nil
}
