-- The lock of "coppice run".
--
-- The statements are generated from the migrations. To change one, see "Changing a function" in ../doc.go.

-- Behind a pooler, the lock is a lease, which releases up to 0.4.0 do not look for. They register a worker with the name of the run's
-- queue before they rescue or run any job, so this refuses that worker. The key is that of idempotency.leaseKeys.
CREATE FUNCTION coppice.refuse_leased_run() RETURNS trigger LANGUAGE plpgsql AS
$$ DECLARE
  separator bytea := decode('00', 'hex');
  leased boolean;
BEGIN
  EXECUTE format('SELECT expires_at > now() FROM %I.idempotency_keys WHERE key = $1', TG_TABLE_SCHEMA)
  INTO leased USING sha256(separator || 'lease'::bytea || separator || convert_to(NEW.name, 'UTF8'));
  IF leased THEN
    RAISE EXCEPTION 'another process is running this pipeline; wait for it to end, or stop it' USING ERRCODE = 'exclusion_violation';
  END IF;
  RETURN NEW;
END $$;

CREATE TRIGGER refuse_leased_run BEFORE INSERT ON coppice.workers FOR EACH ROW
  WHEN (NEW.knows_run_leases IS NULL AND NEW.name LIKE 'coppice.run-%') EXECUTE FUNCTION coppice.refuse_leased_run();
