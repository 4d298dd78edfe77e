package integration_test

import (
	"bytes"
	"context"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine/encryption"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/archive"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/util/export"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// textSink is an archive in memory.
type textSink struct{ bytes.Buffer }

func (*textSink) Check(context.Context) error { return nil }

func (s *textSink) Write(_ context.Context, b archive.Batch) error {
	_, err := s.Buffer.Write(b.Records)
	return err
}

func TestADeadStepIsArchivedWithItsInputs(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w, db := k.Worker(), pgdb.Of(k.Store)
	k.MustInsert(storetest.Tree(keyed("a", tree.KeepFor(0)), keyed("load a")))
	orphaned := k.MustInsert(storetest.Tree(keyed("a"), keyed("p a").Add(keyed("load"))))
	for _, c := range k.MustClaim(w, "a", 2) {
		done := storetest.Completed(&c)
		done.Result, done.Keep = []byte(`{"z":1e309,"a":2}`), c.KeepFor == nil
		k.MustSettle(w, done)
	}
	k.Kill(w, "load", 2)
	k.MustCancel(orphaned[0], store.ScopeTree)
	const shown, hidden = `"outcome":"completed","value":{"z":1e309,"a":2}}]`, `"value":"(hidden)"`
	exported := func(db *pgdb.DB, include func(string) bool) string {
		var out bytes.Buffer
		_, err := archive.Export(t.Context(), db, &out, deadletter.DeadFilter{All: true}, archive.Options{Format: export.JSONLines, Include: include})
		require.NoError(t, err)
		return out.String()
	}
	require.Equal(t, 2, strings.Count(exported(db.Redacted(), nil), shown))
	require.Equal(t, 2, strings.Count(exported(db, func(queue string) bool { return queue == "load" }), hidden))
	k.Exec(`INSERT INTO coppice.queues (name, hidden) VALUES ('a', true) ON CONFLICT (name) DO UPDATE SET hidden = true`)
	_, refused := archive.Export(t.Context(), db.Redacted(), &bytes.Buffer{}, deadletter.DeadFilter{All: true}, archive.Options{Format: export.JSONLines})
	require.ErrorContains(t, refused, `queue "a" is hidden`)

	k.MustSetDeadRetention("load", time.Hour)
	require.NoError(t, storetest.ErrorOf(archive.Require(t.Context(), db, "load", true, storetest.Actor())))
	k.AgeDead("2 hours")
	sink := &textSink{}
	_, err := archive.Purge(t.Context(), db.Redacted(), "load", sink)
	require.NoError(t, err)
	archived := sink.String()
	require.Equal(t, 2, strings.Count(archived, shown))

	keys, err := encryption.NewKeyring(encryption.Key{ID: "k", Secret: bytes.Repeat([]byte("0123456789abcdef"), 2)})
	require.NoError(t, err)
	const value = `{"z":1e309,"a":2}`
	encrypted, err := payload.NewCipher(keys).Encrypt(payload.Result("task"), []byte(value))
	require.NoError(t, err)
	var plain bytes.Buffer
	require.NoError(t, archive.Decrypt(payload.NewCipher(keys), &plain, strings.NewReader(strings.ReplaceAll(archived, value, string(encrypted)))))
	require.Equal(t, archived, plain.String())

	withoutInputs := regexp.MustCompile(`,"inputs":\[.*?]`).ReplaceAllString(archived, "") // as 0.3.0 writes it
	require.NoError(t, archive.Decrypt(payload.Cipher{}, new(bytes.Buffer), strings.NewReader(withoutInputs)))
}
