# Transactions that define something wait for each other: the other nodes replay them in the order
# of their commits, and what one defines can depend on another.  Here the table would have other
# privileges there.

# The other tests leave a node of a group for commands only.
setup { SELECT raft_leave(); CREATE EXTENSION raft_pg; }
setup
{
    CREATE SCHEMA app;
    SELECT node FROM raft_start();
}
setup { SELECT raft_barrier() > 0 AS leads; }
teardown { SELECT raft_leave(); DROP SCHEMA app CASCADE; CREATE EXTENSION raft_pg; }

session granter
setup       { BEGIN; }
step grant  { ALTER DEFAULT PRIVILEGES IN SCHEMA app GRANT SELECT ON TABLES TO PUBLIC; }
step commit { COMMIT; }

session creator
step create { CREATE TABLE app.item (id int PRIMARY KEY); }
step look   { SELECT count(*) AS granted FROM pg_class, aclexplode(relacl) WHERE oid = 'app.item'::regclass AND grantee = 0; }

permutation grant create commit look
