package enginetest

// extensionSchema has the extensions of the tests that share a database, and is last in their search paths. A database can have
// an extension only once. In the schema of the test that created it, the others would not find it, or would lose it.
const extensionSchema = schemaPrefix + "extensions"

// shareExtensionsSQL makes the tests' CREATE EXTENSION IF NOT EXISTS statements take turns, and create in extensionSchema by
// default. It uses event triggers, which work for any driver or migration tool, but which only a superuser may create.
const shareExtensionsSQL = `DO $do$ BEGIN
	IF current_setting('is_superuser') = 'off' OR EXISTS (SELECT FROM pg_namespace WHERE nspname = '` + extensionSchema + `') THEN
		RETURN;
	END IF;
	CREATE SCHEMA ` + extensionSchema + `;
	GRANT USAGE ON SCHEMA ` + extensionSchema + ` TO PUBLIC;
	CREATE FUNCTION ` + extensionSchema + `.share_extension() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN
		IF current_setting('coppice.test_schema', true) IS NULL OR current_query() !~* 'extension\s+if\s+not\s+exists' THEN
			RETURN;
		ELSIF TG_EVENT = 'ddl_command_start' THEN
			PERFORM pg_advisory_xact_lock(hashtext('` + extensionSchema + `'));
			PERFORM FROM pg_extension; -- so that the session notices what has committed meanwhile
			PERFORM set_config('coppice.test_path', current_setting('search_path'), true);
			PERFORM set_config('search_path', '` + extensionSchema + `', true);
		ELSE
			PERFORM set_config('search_path', current_setting('coppice.test_path'), true);
		END IF;
	END $$;
	CREATE EVENT TRIGGER enginetest_before_extension ON ddl_command_start WHEN TAG IN ('CREATE EXTENSION')
		EXECUTE FUNCTION ` + extensionSchema + `.share_extension();
	CREATE EVENT TRIGGER enginetest_after_extension ON ddl_command_end WHEN TAG IN ('CREATE EXTENSION')
		EXECUTE FUNCTION ` + extensionSchema + `.share_extension();
END $do$`

// dropExtensionsSQL drops the extensions and the triggers, if no test is left. It reads the catalog.
const dropExtensionsSQL = `DO $$ BEGIN
	IF current_setting('is_superuser') = 'on'
		AND NOT EXISTS (SELECT FROM pg_namespace WHERE nspname ~ '^` + schemaPrefix + `.*` + appSuffix + `$') THEN
		DROP SCHEMA IF EXISTS ` + extensionSchema + ` CASCADE;
	END IF;
END $$`
