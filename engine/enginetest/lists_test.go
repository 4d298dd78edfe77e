package enginetest

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/tree"
)

func TestResetKnowsEveryTableAndNoneNeedsRows(t *testing.T) {
	t.Parallel()
	env := New(t, nil, Config{})
	var tables []string
	var size int
	require.NoError(t, env.Pool().QueryRow(t.Context(), `SELECT array_agg(relname::text), sum(pg_relation_size(oid)) FROM pg_class
		WHERE relnamespace = $1::text::regnamespace AND relkind IN ('r', 'p') AND NOT relispartition AND relname <> 'goose_db_version'`,
		env.Schema()).Scan(&tables, &size))
	require.ElementsMatch(t, tables, tableNames())
	require.Zero(t, size, "a migration inserts rows, which deleteRows must keep")
}

func TestEverySettingOfTheStoreIsClearedInATransaction(t *testing.T) {
	t.Parallel()
	source := os.DirFS("../../internal/store")
	setting := regexp.MustCompile(`set_config\('coppice\.(\w+)'`)
	require.NoError(t, fs.WalkDir(source, ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := fs.ReadFile(source, path)
		for _, match := range setting.FindAllSubmatch(text, -1) {
			require.Contains(t, strings.Split(ownSettings, ","), string(match[1]), "add the setting of %s to ownSettings", path)
		}
		return err
	}))
}

func TestADelayMayIncludeTheAgeOfItsTransaction(t *testing.T) {
	t.Parallel()
	jobs := Jobs{{ID: 1, Kind: "mail", Options: tree.Spec{Delay: 65 * time.Second}, txAge: 8 * time.Second}}
	jobs.RequireOne(t, OfKind("mail", tree.Delay(time.Minute)))
	jobs.RequireNone(t, OfKind("mail", tree.Delay(50*time.Second)))
	jobs.RequireNone(t, OfKind("mail", tree.Delay(70*time.Second)))
}
