package migrations

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestParseFillsInTheSchema(t *testing.T) {
	t.Parallel()
	const text = `-- +goose Up
-- +goose ENVSUB ON
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".t (id bigint DEFAULT nextval('"${COPPICE_SCHEMA:-coppice}".s'));
-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".f() RETURNS int LANGUAGE sql AS $$$$ SELECT 1; $$$$;
-- +goose StatementEnd
-- +goose ENVSUB OFF
SELECT '$HOME';
`
	parsed, err := parse(text, `a"b'c$$`)
	require.NoError(t, err)
	assert.Equal(t, `CREATE TABLE "a""b'c$$".t (id bigint DEFAULT nextval('"a""b''c$$".s'));
-- +goose StatementBegin
CREATE FUNCTION "a""b'c$$".f() RETURNS int LANGUAGE sql AS $$ SELECT 1; $$;
-- +goose StatementEnd
SELECT '$HOME';`, parsed.up)
	assert.False(t, parsed.noTransaction)
	assert.Equal(t, 1, strings.Count(parsed.gooseFile(), "StatementBegin"))
}

func TestParseRejectsASingleDollarSign(t *testing.T) {
	t.Parallel()
	for _, body := range []string{"AS $fn$ BEGIN", "SELECT $1", "SELECT ${HOME}"} {
		_, err := parse("-- +goose Up\n-- +goose ENVSUB ON\n"+body+"\n", "s")
		require.ErrorContains(t, err, "must be doubled", body)
	}
}

func TestAFileOutsideATransactionKeepsItsStatementsSeparate(t *testing.T) {
	t.Parallel()
	const text = "-- +goose NO TRANSACTION\n-- +goose Up\nSELECT 1;\nSELECT 2;\n"
	parsed, err := parse(text, "s")
	require.NoError(t, err)
	assert.True(t, parsed.noTransaction)
	assert.Equal(t, text, parsed.gooseFile())
}
