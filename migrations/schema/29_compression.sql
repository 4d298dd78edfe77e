-- How large args are compressed.

-- The server tries to compress them at each insert, death and restore, unless they are compressed already. lz4 takes a quarter of the time
-- of the default, pglz, but not every server has it. A DO block takes no arguments, so settings give it the names of the tables.
SELECT set_config('coppice.live_table', pg_typeof(NULL::coppice.jobs)::text, true),
  set_config('coppice.dead_table', pg_typeof(NULL::coppice.dead_jobs)::text, true);
DO $$ BEGIN
  IF (SELECT 'lz4' = ANY (enumvals) FROM pg_settings WHERE name = 'default_toast_compression') THEN
    EXECUTE format('ALTER TABLE %s ALTER args SET COMPRESSION lz4', current_setting('coppice.live_table'));
    EXECUTE format('ALTER TABLE %s ALTER args SET COMPRESSION lz4', current_setting('coppice.dead_table'));
  END IF;
END $$;
