package storetest

import (
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"strings"
	"sync"

	"github.com/coppicehq/coppice/internal/golden"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/internal/store/settle"
	"github.com/coppicehq/coppice/store"
)

// FixedPlan returns the statement that fixes the plans of a transaction.
func FixedPlan() string { return pgdb.TxOptions{}.Settings() }

// statementNames maps the text of each golden statement to its name.
var statementNames = sync.OnceValue(func() map[string]string { //nolint:gochecknoglobals // read once, never changed
	_, here, _, _ := runtime.Caller(0)
	texts, err := golden.Read(os.DirFS(filepath.Dir(filepath.Dir(here))), "*/sql/*.sql")
	if err != nil || len(texts) == 0 {
		panic("cannot read the golden statements; the tests need the source tree and no -trimpath")
	}
	names := make(map[string]string, len(texts))
	for name, text := range texts {
		names[text] = strings.ReplaceAll(name, "_", " ")
	}
	return names
})

// StatementName returns the name of a statement's golden file, with spaces for underscores, or "" if it has none.
func StatementName(sql string) string { return statementNames()[golden.Text(sql)] }

// SettlingByLocation returns a store on the same pool that settles batches of any size by location.
func SettlingByLocation(s *store.Store) *store.Store {
	other, _ := store.New(s.Pool(), s.Schema()) // s has accepted both
	pgdb.StateOf[settle.Overrides](pgdb.Of(other)).MinLocated = 1
	return other
}

// ClearUnexported leaves in a struct only what its caller can see, so that it can be compared with a literal.
func ClearUnexported[T any](p *T) {
	var visible T
	from, to := reflect.ValueOf(p).Elem(), reflect.ValueOf(&visible).Elem()
	for i := range to.NumField() {
		if to.Field(i).CanSet() {
			to.Field(i).Set(from.Field(i))
		}
	}
	*p = visible
}
