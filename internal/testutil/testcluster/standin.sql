-- What Coppice uses of Citus's catalog, for a plain server. All distributed tables are colocated, in twelve shards.
SET allow_system_table_mods = on;
SET search_path = pg_catalog;
CREATE EXTENSION dblink;
CREATE TABLE pg_dist_local_group AS SELECT 0 AS groupid;
CREATE TABLE pg_dist_node (
  nodeid serial, groupid serial, nodename text, nodeport integer, noderole text DEFAULT 'primary', isactive boolean DEFAULT true,
  shouldhaveshards boolean DEFAULT true
);
CREATE TABLE pg_dist_partition (logicalrelid regclass, partmethod "char", partkey text, colocationid integer, repmodel "char");
CREATE TABLE pg_dist_shard (logicalrelid regclass, shardid bigserial);
CREATE TABLE pg_dist_placement (shardid bigint, groupid integer);
CREATE TABLE pg_dist_cleanup (node_group_id integer);
GRANT SELECT ON pg_dist_cleanup, pg_dist_local_group, pg_dist_node, pg_dist_partition, pg_dist_shard, pg_dist_placement TO PUBLIC;

CREATE FUNCTION column_to_column_name(regclass, text) RETURNS text RETURN $2;

CREATE FUNCTION citus_add_node(host text, port integer) RETURNS void LANGUAGE sql AS $$
  INSERT INTO pg_dist_node (nodename, nodeport) VALUES (host, port)
  RETURNING dblink_exec(format('host=%s port=%s dbname=postgres user=postgres', host, port),
    'UPDATE pg_dist_local_group SET groupid = ' || groupid)
$$;

CREATE FUNCTION citus_remove_node(host text, port integer) RETURNS void LANGUAGE sql AS $$
  DELETE FROM pg_dist_node WHERE (nodename, nodeport) = (host, port)
$$;

CREATE FUNCTION rebalance_table_shards() RETURNS void LANGUAGE sql SECURITY DEFINER AS $$
  DELETE FROM pg_dist_placement;
  INSERT INTO pg_dist_placement SELECT shardid, groups[shardid % 12 % cardinality(groups) + 1]
  FROM pg_dist_shard, (SELECT array_agg(groupid ORDER BY groupid) AS groups FROM pg_dist_node WHERE shouldhaveshards) g
$$;

CREATE FUNCTION citus_drain_node(host text, port integer) RETURNS void LANGUAGE sql AS $$
  UPDATE pg_dist_node SET shouldhaveshards = false WHERE (nodename, nodeport) = (host, port);
  INSERT INTO pg_dist_cleanup SELECT groupid FROM pg_dist_node WHERE (nodename, nodeport) = (host, port);
  SELECT rebalance_table_shards()
$$;

CREATE PROCEDURE citus_cleanup_orphaned_resources() LANGUAGE sql SECURITY DEFINER AS 'DELETE FROM pg_dist_cleanup';

CREATE FUNCTION create_distributed_table(regclass, text, colocate_with text DEFAULT '') RETURNS void LANGUAGE sql SECURITY DEFINER AS $$
  INSERT INTO pg_dist_partition VALUES ($1, 'h', $2, CASE WHEN colocate_with = 'none' THEN 2 ELSE 1 END, 's');
  INSERT INTO pg_dist_shard SELECT $1 FROM generate_series(1, 12);
  SELECT rebalance_table_shards()
$$;

CREATE FUNCTION create_distributed_function(regprocedure, text, colocate_with text, force_delegation boolean) RETURNS void
LANGUAGE sql AS '';

CREATE FUNCTION get_shard_id_for_distribution_column(regclass, anyelement) RETURNS bigint LANGUAGE sql AS $$
  SELECT shardid FROM pg_dist_shard WHERE logicalrelid = $1 AND shardid % 12 = abs(hashtext($2::text) % 12)
$$;

CREATE FUNCTION run_command_on_workers(command text, OUT nodename text, OUT nodeport integer, OUT success boolean, OUT result text)
RETURNS SETOF record LANGUAGE plpgsql SECURITY DEFINER AS $$ BEGIN
  FOR nodename, nodeport IN SELECT n.nodename, n.nodeport FROM pg_dist_node n LOOP
    BEGIN
      SELECT true, value INTO success, result
      FROM dblink(format('host=%s port=%s dbname=postgres user=%s', nodename, nodeport, session_user), command) AS r (value text);
    EXCEPTION WHEN OTHERS THEN
      SELECT false, SQLERRM INTO success, result;
    END;
    RETURN NEXT;
  END LOOP;
END $$;
