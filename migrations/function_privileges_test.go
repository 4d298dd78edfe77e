package migrations_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testroles"
)

// The manual's roles get no privileges on functions, so a migration must grant those that their statements call. A name with a
// leading underscore marks a function that only the owner's code calls.
func TestEveryRoleMayCallTheFunctionsThatRunWithItsPrivileges(t *testing.T) {
	t.Parallel()
	const text = `SELECT ARRAY(SELECT proname::text FROM pg_proc WHERE pronamespace = 'coppice'::regnamespace AND proname !~ '^(_|insert_)'
		AND prorettype <> 'trigger'::regtype AND NOT prosecdef AND NOT has_function_privilege('public', oid, 'EXECUTE'))`
	var denied []string
	require.NoError(t, testroles.New(t).Pool.QueryRow(t.Context(), text).Scan(&denied))
	require.Empty(t, denied, "add GRANT EXECUTE ON FUNCTION ... TO PUBLIC to the migration")
}

// Such a call would work for the owner, as which most tests run, and fail for the manual's roles.
func TestNoFunctionWithTheCallersPrivilegesCallsOneOfTheOwners(t *testing.T) {
	t.Parallel()
	const text = `SELECT ARRAY(SELECT caller.proname || ' calls ' || callee.proname FROM pg_proc caller JOIN pg_proc callee USING (pronamespace)
		WHERE pronamespace = 'coppice'::regnamespace AND caller.proname !~ '^_' AND NOT caller.prosecdef
			AND callee.proname ~ '^_' AND caller.prosrc ~ ('\m' || callee.proname || '\('))`
	var calls []string
	require.NoError(t, testroles.New(t).Pool.QueryRow(t.Context(), text).Scan(&calls))
	require.Empty(t, calls)
}
