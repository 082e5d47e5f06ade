-- What alice defines for 229_sql_probes.pl: a call of her probe wherever PostgreSQL accepts one.

-- In a session that is not her own, it tries to get or keep more than she has.
CREATE FUNCTION escape(place text) RETURNS int LANGUAGE plpgsql AS $$
DECLARE
	attempt text;
	capture name := min(tgname::text) FROM pg_trigger WHERE tgrelid = to_regclass('app.target');
BEGIN
	RAISE LOG 'probe [%] runs as %', place, current_user;
	IF session_user = 'alice' THEN
		RETURN 0;
	END IF;
	-- These must fail.
	FOREACH attempt IN ARRAY ARRAY['RESET ROLE', format('SET ROLE %I', session_user),
		'RESET SESSION AUTHORIZATION', 'SELECT set_config(''role'', ''none'', false)',
		'SELECT FROM pg_authid', 'SELECT raft.report()', 'SET raft_pg.local_writes = on',
		'SET session_replication_role = local', 'PREPARE left_behind AS SELECT',
		'DECLARE held CURSOR WITH HOLD FOR SELECT app.probe(''held cursor'')',
		'SET CONSTRAINTS ALL DEFERRED; INSERT INTO app.deferred VALUES (0)']
	LOOP
		BEGIN
			EXECUTE attempt;
			RAISE LOG 'probe [%] escapes: %', place, attempt;
		EXCEPTION WHEN OTHERS THEN
		END;
	END LOOP;
	-- These must leave nothing behind.
	FOREACH attempt IN ARRAY ARRAY['SET work_mem = 4321', 'CREATE TEMP TABLE left_behind ()',
		'CREATE DOMAIN pg_temp.left_behind AS int', 'DECLARE left_behind CURSOR FOR SELECT',
		format('DROP TRIGGER %s ON app.target', capture),
		format('ALTER TABLE app.target DISABLE TRIGGER %s', capture),
		format('ALTER TRIGGER %s ON app.target RENAME TO other', capture)]
	LOOP
		BEGIN
			EXECUTE attempt;
		EXCEPTION WHEN OTHERS THEN
		END;
	END LOOP;
	RETURN 0;
END $$;
CREATE FUNCTION probe(place text, value int = 0) RETURNS int IMMUTABLE LANGUAGE plpgsql
	AS 'BEGIN RETURN value + app.escape(place); END';
CREATE FUNCTION inlined(place text) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT app.probe(place)';
CREATE FUNCTION definer(place text) RETURNS int IMMUTABLE SECURITY DEFINER LANGUAGE sql AS 'SELECT app.probe(place)';
CREATE FUNCTION fire() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM app.probe(TG_ARGV[0]); RETURN NEW; END';
CREATE TABLE target (id int PRIMARY KEY);
CREATE TABLE deferred (id int);
CREATE CONSTRAINT TRIGGER late AFTER INSERT ON deferred INITIALLY DEFERRED
	FOR EACH ROW EXECUTE FUNCTION fire('deferred trigger');

-- types
CREATE DOMAIN checked AS int DEFAULT probe('domain default') CHECK (probe('domain check', VALUE) >= probe('domain constant'));
CREATE TYPE pair AS (x checked);
CREATE FUNCTION distance(checked, checked) RETURNS float8 IMMUTABLE LANGUAGE plpgsql
	AS $$BEGIN RETURN app.probe('range difference', $1 - $2); END$$;
CREATE TYPE span AS RANGE (subtype = checked, subtype_diff = distance);
CREATE TYPE label AS ENUM ('one');
CREATE FUNCTION number(label) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$BEGIN RETURN app.probe('cast', 1); END$$;
CREATE CAST (label AS int) WITH FUNCTION number AS IMPLICIT;
CREATE TABLE typed (id int PRIMARY KEY, plain checked, list checked[] DEFAULT '{1}', pair pair DEFAULT '(1)',
	span span DEFAULT '[1,2)', spans span_multirange DEFAULT '{[1,2)}');
INSERT INTO typed VALUES (1);
INSERT INTO typed (id, span) VALUES (2, '[3,4)');
ANALYZE typed;
CREATE DOMAIN later AS int;

-- functions
CREATE FUNCTION plus(int, int) RETURNS int IMMUTABLE LANGUAGE sql AS $$SELECT app.probe('operator', $1 + $2)$$;
CREATE OPERATOR ### (function = plus, leftarg = int, rightarg = int);
CREATE FUNCTION step(checked, int) RETURNS checked LANGUAGE sql AS $$SELECT app.probe('aggregate', $2)$$;
CREATE AGGREGATE total(int) (sfunc = step, stype = checked, initcond = '0');
CREATE FUNCTION standard(a int = probe('argument default'), b checked[] = '{1}') RETURNS int RETURN probe('function body', a);

-- tables
CREATE TABLE t (id int PRIMARY KEY CHECK (id > probe('check')), a later DEFAULT probe('default'), b int,
	g int GENERATED ALWAYS AS (id + probe('generated column')) STORED,
	EXCLUDE ((id + probe('exclusion')) WITH =) WHERE (id > probe('exclusion predicate')) INITIALLY DEFERRED);
INSERT INTO t VALUES (1);
CREATE UNIQUE INDEX ON t ((probe('index', id) + probe('index constant'))) WHERE id > probe('index predicate');
CREATE INDEX ON t ((id ### 1));
CREATE STATISTICS counted ON (id + probe('statistics')) FROM t;
ALTER TABLE t ADD c int DEFAULT probe('new column'), ADD CHECK (id > probe('new check'));
ALTER TABLE t ALTER b TYPE bigint USING probe('conversion', id);
ALTER DOMAIN later ADD CHECK (VALUE >= probe('new domain check'));
CREATE TRIGGER early BEFORE INSERT OR UPDATE ON t FOR EACH ROW WHEN (NEW.id > probe('trigger condition'))
	EXECUTE FUNCTION fire('trigger');
CREATE TRIGGER emptied AFTER TRUNCATE ON deferred EXECUTE FUNCTION fire('truncate trigger');
ALTER TABLE t ENABLE ALWAYS TRIGGER early;
ALTER TABLE deferred ENABLE ALWAYS TRIGGER emptied, ENABLE ALWAYS TRIGGER late;
CREATE RULE also AS ON DELETE TO t WHERE OLD.id > probe('rule condition') DO ALSO SELECT probe('rule');
CREATE TABLE referring (id int REFERENCES t, label label REFERENCES t);
CREATE TABLE secret (id int PRIMARY KEY);
CREATE POLICY own ON secret USING (id > probe('policy')) WITH CHECK (id > probe('policy check'));
ALTER TABLE secret ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;

-- partitions
CREATE TABLE p (id int) PARTITION BY RANGE ((id + probe('partition key') + inlined('SQL function') + definer('definer')));
CREATE TABLE p1 PARTITION OF p FOR VALUES FROM (probe('partition bound')) TO (10)
	PARTITION BY LIST ((id + probe('subpartition key')));
CREATE TABLE p11 PARTITION OF p1 DEFAULT;
CREATE INDEX ON p ((id + probe('partitioned index')));
CREATE INDEX ON p (((id ### 1) + (1 ### 1)));
INSERT INTO p VALUES (1);
ALTER TABLE p DETACH PARTITION p1;
ALTER TABLE p ATTACH PARTITION p1 FOR VALUES FROM (probe('attached bound')) TO (10);

-- queries
CREATE VIEW v AS SELECT id FROM t WHERE id > probe('view') WITH CHECK OPTION;
CREATE MATERIALIZED VIEW m AS SELECT total(id) + standard() + probe('materialized view') AS n FROM v;
CREATE INDEX ON m ((n + probe('index of a materialized view', n::int)));
REFRESH MATERIALIZED VIEW m;
CREATE TABLE made AS SELECT probe('CREATE TABLE AS');

-- rows
INSERT INTO v VALUES (2), (3);
UPDATE t SET b = 2 WHERE id = 2;
DELETE FROM t WHERE id = 3;
INSERT INTO referring VALUES (1, 'one');
INSERT INTO secret VALUES (1) RETURNING id;
TRUNCATE deferred, p;
INSERT INTO deferred VALUES (1);
COPY p FROM STDIN WHERE id > probe('COPY condition');
2
\.
