package migrations

import (
	"crypto/sha256"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// testdata/checksums lists the released migrations, as sha256sum prints them.
func TestNoReleasedMigrationIsEdited(t *testing.T) {
	t.Parallel()
	recorded, err := os.ReadFile("testdata/checksums")
	require.NoError(t, err)
	released := strings.ReplaceAll(string(recorded), "\r\n", "\n")
	var now strings.Builder
	for _, s := range sources(embedded)[:strings.Count(released, "\n")] {
		fmt.Fprintf(&now, "%x  %s\n", sha256.Sum256([]byte(strings.ReplaceAll(s.text, "\r\n", "\n"))), s.name)
	}
	assert.Equal(t, released, now.String(), "a released migration is never edited: add another")
}

func TestEveryMigrationFollowsTheRules(t *testing.T) {
	t.Parallel()
	ownSchema := regexp.MustCompile(`(?i)\b(CREATE|DROP)\s+SCHEMA\b`)
	for i, s := range sources(embedded) {
		assert.EqualValues(t, i+1, s.version, "%s: versions are counted from 1 without gaps", s.name)
		parsed, err := parse(s.text, "some schema")
		require.NoError(t, err, s.name)
		assert.NotEmpty(t, parsed.up, s.name)
		assert.NotRegexp(t, `(?i)\bREFERENCES\b`, parsed.up, "%s: a foreign key locks parents in an order of its own", s.name)
		assert.NotRegexp(t, ownSchema, s.text, "%s: the version table is in the schema", s.name)
		// Keys of metadata begin like that too, in strings and in literals of JSON and arrays.
		assert.NotRegexp(t, `(^|[^'"{,])\bcoppice\.|coppice"\.`, parsed.up, "%s: the schema has another name here", s.name)
		if s.version > 1 {
			assert.Empty(t, unsafeUpgrade(s.version, parsed), s.name)
		}
	}
}

func TestTheRulesCatchAnUnsafeUpgrade(t *testing.T) {
	t.Parallel()
	const declared = "COMMENT ON TABLE s.goose_db_version IS 'Coppice schema version 3; oldest program version 2';\n"
	const concurrently = "CREATE INDEX CONCURRENTLY i ON s.jobs (kind);\n"
	const dropsColumn = "ALTER TABLE s.jobs DROP a;\nCOMMENT ON TABLE s.goose_db_version IS 'Coppice schema version 3; oldest program version 3';"
	const lock, check = "LOCK TABLE s.workers IN EXCLUSIVE MODE;\n", "-- The check for live workers.\n"
	for up, want := range map[string]string{
		dropsColumn:                "needs a stop",
		check + dropsColumn:        "needs a stop",
		dropsColumn + lock + check: "needs a stop",
		lock + check + dropsColumn: "",

		"SELECT 1;":                                     "declare",
		strings.Replace(declared, "3", "2", 1):          "declare",
		strings.Replace(declared, "2", "4", 1):          "declare",
		declared + "DROP FUNCTION s._f;":                "only add",
		declared + "LOCK TABLE s.t; DROP FUNCTION s.f;": "only add",
		declared + "DROP TABLE s.marks;":                "only add",
		declared + "ALTER TABLE s.jobs DROP a;":         "only add",

		declared + "ALTER TABLE s.jobs RENAME a TO b;":              "only add",
		declared + "ALTER TABLE s.jobs ALTER a TYPE bigint;":        "only add",
		declared + "ALTER TABLE s.jobs ALTER a SET NOT NULL;":       "scans",
		declared + "ALTER TABLE s.jobs ADD CHECK (a > 0);":          "scans",
		declared + "ALTER TABLE s.job_errors ADD PRIMARY KEY (id);": "scans",
		declared + "ALTER TABLE s.job_errors ADD id bigserial;":     "scans",
		declared + "CREATE INDEX i ON s.jobs (kind);":               "CONCURRENTLY",
		declared + concurrently:                                     "run again",

		declared + "ALTER TABLE s.jobs ADD a integer NOT NULL DEFAULT 0;":        "",
		declared + "ALTER TABLE s.jobs ADD CHECK (a > 0) NOT VALID;":             "",
		declared + "CREATE TABLE s.new (a text);\nCREATE INDEX i ON s.new (a);":  "",
		"DROP INDEX CONCURRENTLY IF EXISTS s.i;\n" + concurrently + declared:     "",
		declared + "-- DROP TABLE s.jobs would break the programs that use it\n": "",
	} {
		got := unsafeUpgrade(3, script{up: up, noTransaction: strings.Contains(up, "CONCURRENTLY")})
		if want == "" {
			assert.Empty(t, got, up)
		} else {
			assert.Contains(t, got, want, up)
		}
	}
}

// unsafeUpgrade explains why a migration could harm programs that are running, or returns the empty string. It either only adds, or needs a stop.
func unsafeUpgrade(version int64, s script) string {
	up := regexp.MustCompile(`(?m)--.*$`).ReplaceAllString(s.up, "")
	has := func(pattern, text string) bool { return regexp.MustCompile(`(?is)` + pattern).MatchString(text) }
	var declared, oldest int64
	_, comment, _ := strings.Cut(up, "goose_db_version IS '")
	if _, err := fmt.Sscanf(comment, declaration, &declared, &oldest); err != nil || declared != version || oldest < 1 || oldest > version {
		return "it must declare its version and the oldest program that can use it"
	}
	if oldest == version { // it needs a stop, and may then change anything
		first, _, checks := strings.Cut(s.up, "-- The check for live workers.")
		if s.noTransaction || !checks || !has(`\A(\s*(--[^\n]*|(SET|SELECT set_config)[^;]*;))*\s*LOCK TABLE [^,;]*\.workers IN EXCLUSIVE MODE;\s*\z`, first) {
			return "it needs a stop, so it must be one transaction that begins with the lock and the check for live workers"
		}
		return ""
	}
	createIndex := regexp.MustCompile(`(?is)CREATE\s+(?:UNIQUE\s+)?INDEX\s+(CONCURRENTLY\s+)?(\w+)\s+ON\s[^(]*\.(\w+)`)
	for statement := range strings.SplitSeq(up, ";") {
		index := createIndex.FindStringSubmatch(statement)
		switch {
		case has(`^\s*DROP FUNCTION [^,]*\._\w+$`, statement) && has(`LOCK TABLE`, up): // only triggers call it, and none is running
		case has(`\b(DROP|RENAME|TRUNCATE)\b|\bALTER\b.*\bTYPE\b`, statement) && !has(`DROP INDEX CONCURRENTLY IF EXISTS`, statement):
			return "it may only add: " + statement
		case has(`ALTER TABLE.*(SET NOT NULL|\b(CHECK|UNIQUE|PRIMARY KEY|GENERATED|\w*serial)\b)`, statement) &&
			!has(`NOT VALID|USING INDEX`, statement):
			return "it scans or rewrites a table while writers wait: " + statement
		case index == nil || has(`CREATE TABLE [^(]*\.`+index[3]+`\b`, up):
		case version == 135 && index[3] == "once_work": // the same release creates the table, so an upgrade finds it empty
		case index[1] == "" || !s.noTransaction:
			return "it must build the index CONCURRENTLY, with NO TRANSACTION: " + statement
		case !has(`DROP INDEX CONCURRENTLY IF EXISTS [^;]*\.`+index[2]+`\b`, up):
			return "it must drop the index first, so that it can run again: " + statement
		}
	}
	return ""
}

func TestNoWaitForALockIsTooShortToBeSeen(t *testing.T) {
	t.Parallel()
	setting := regexp.MustCompile(`lock_timeout = '(\d+ms)'`)
	for _, s := range sources(embedded) {
		for _, match := range setting.FindAllStringSubmatch(s.text, -1) {
			timeout, err := time.ParseDuration(match[1])
			require.NoError(t, err)
			require.Greater(t, timeout, max(progressPoll, cyclePoll), s.name)
		}
	}
}
