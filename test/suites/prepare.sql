-- Executed on the leader before the tests: all tables that they create are replicated.
SELECT raft_replicate_schema('public');

CREATE FUNCTION suite.replicate() RETURNS event_trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog AS $$
DECLARE
	new record;
BEGIN
	FOR new IN SELECT * FROM pg_event_trigger_ddl_commands() LOOP
		IF new.object_type = 'schema' THEN
			-- What CREATE SCHEMA has created in it, other nodes do not have.
			IF new.object_identity !~ '^pg_temp' AND NOT EXISTS (SELECT FROM pg_class WHERE relnamespace = new.objid) THEN
				PERFORM raft_replicate_schema((parse_ident(new.object_identity))[1], overwrite => true);
			END IF;
		ELSIF new.object_type = 'table' AND EXISTS (SELECT FROM pg_class WHERE oid = new.objid AND relpersistence = 'p')
		AND NOT EXISTS (SELECT FROM pg_index WHERE indrelid = new.objid AND indisprimary) THEN
			-- The tests change rows of tables without a key.
			EXECUTE format('ALTER TABLE %s REPLICA IDENTITY FULL', new.object_identity);
		END IF;
	END LOOP;
END $$;

CREATE EVENT TRIGGER suite_replicate ON ddl_command_end WHEN TAG IN ('CREATE TABLE', 'CREATE TABLE AS', 'SELECT INTO', 'CREATE SCHEMA')
	EXECUTE FUNCTION suite.replicate();
