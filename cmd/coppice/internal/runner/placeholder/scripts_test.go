package placeholder

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestAValueIsCheckedForItsPlaceInTheScript(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ command, data, code string }{
		{`sqlite3  db  .import --csv {} orders`, "data/a-1.csv", "a b"},
		{`psql  -c  \copy orders (a, b) FROM {} CSV`, "data/a-1.csv", "a b"},
		{`psql  -c  \copy (SELECT {}) TO out`, "42", "6/7"},
		{`mysql  -e  source {}`, "sql/a-1.sql", "a; b"},
		{`duckdb  -c  FROM '{}'`, `data\new.csv`, "O'Brien"},
		{`mysql  -e  SELECT '{}'`, "a b", `data\new.csv`},
		{`sed  s/PRICE/{}/`, "$5 [net]; 2*3", "a/b"},
		{`sed  s/a\/{}/x/`, "R&D; x", "6*7"},
		{`sed  s/a/b/i; s|c|{}|`, "a/b", "a|b"},
		{`sed  s/a/b/i;{}p`, "1,5", "1d;2"},
		{`sed  1i # {}`, "logs/a.txt; R&D", "a\n1d"},
		{`jq  select(.city == "{}") | "\(.system)"`, "New York", `\(env)`},
		{`awk  $1 == "{}" || "system" == $2 { getline; print $1 "|" $2 }`, "New York", `a"b`},
		{`awk  BEGIN { print "gzip {}" | "sh" }`, "a.txt", "a; id"},
		{`awk  BEGIN { "wc {}" | getline n }`, "a.txt", "a; id"},
		{`timeout  5  ssh  host  docker exec app ./greet.sh '{}'`, "Jo Doe", "O'Brien"},
		{`timeout  5  ssh  host  /bin/sh -c 'gzip {}'`, "a.txt", "a; id"},
	} {
		assertFilled(t, c.command, c.data)
		_, err := fillOne(c.command, "line", c.code)
		assert.ErrorContains(t, err, "would run as code", c.command)
	}
}
