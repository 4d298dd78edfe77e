
-- Returns the kind of a live job whose parent requires it, and otherwise NULL. It uses the primary keys, without locks.
CREATE FUNCTION coppice._required_kind(child bigint) RETURNS text
LANGUAGE plpgsql SET enable_seqscan = off SET enable_indexscan = on AS
$$ BEGIN
  RETURN (SELECT j.kind FROM jobs j WHERE j.id = child AND (
    SELECT meta FROM jobs WHERE id = j.parent_id UNION ALL SELECT meta FROM dead_jobs WHERE id = j.parent_id LIMIT 1
  )::text ~ '[{,] *"coppice[.]on_missing": *"cancel"');
END $$;

CREATE TRIGGER missing_chain AFTER DELETE ON coppice.jobs FOR EACH ROW
  WHEN (OLD.closing = 'cancelled' AND strpos(OLD.meta::text, 'coppice.missing_step":') > 0)
  EXECUTE FUNCTION coppice.cancel_without_child('chain');
