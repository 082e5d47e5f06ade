/*-------------------------------------------------------------------------
 *
 * catalogs.c
 *	  Defines which system catalogs are replicated, and which of their columns.
 *
 * The table below lists every catalog and every column of all supported PostgreSQL versions.  If
 * the server has a catalog or column that is not listed, we refuse to replicate that catalog: the
 * column might contain something that only one server can understand, such as a transaction id or
 * a WAL position.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/genam.h"
#include "access/stratnum.h"
#include "access/table.h"
#include "catalog/catalog.h"
#include "catalog/indexing.h"
#include "catalog/pg_attribute.h"
#include "catalog/pg_depend.h"
#include "catalog/pg_namespace.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_shdepend.h"
#include "catalog/pg_subscription.h"
#include "catalog/pg_ts_config.h"
#include "catalog/pg_type.h"
#include "replication/catalog/catalogs.h"
#include "replication/writeset/writeset.h"
#include "util/assert.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"

/*
 * Says how the columns of one system catalog are replicated.
 *
 * By default a column has the same value on all nodes (RAFT_COLUMN_SHARED).  In the list of
 * columns, one of these marks can precede the name of a column:
 *
 *	@	contains OIDs of roles or of a tablespace, which are sent as names (RAFT_COLUMN_MAPPED)
 *	-	each node has its own value, and the column is not sent (RAFT_COLUMN_LOCAL)
 *	~	also local, but is sent, since the receiver derives its own value from it (see RaftRow)
 *	*	contains the OID of the object to which the row belongs; by default the first column does
 *	^	contains the OID of the catalog of that object, as pg_depend.classid does
 */
typedef struct Rule
{
	const char *name;			/* name of the catalog, such as "pg_class" */
	Oid			owner_class;	/* OID of the catalog of the objects that the rows describe, e.g.,
								 * pg_class for pg_attribute; 0 if each row is an object itself, or
								 * if a column (marked ^) names the catalog */
	const char *columns;		/* names of all columns, separated by spaces; a prefix character
								 * (one of MARKS) marks a column that differs between nodes, or
								 * that identifies the row's object */
} Rule;

/*
 * The characters that can precede a column's name in Rule.columns: @ for role or tablespace OIDs,
 * - for a local column, ~ for a local column that is sent nevertheless, and * and ^ for the OID
 * and the catalog of the object that the row describes.
 */
#define MARKS	"@-~*^"

/*
 * The replicated catalogs.  raft_catalogs_all() returns them in this order, so pg_class must be
 * first.
 */
static const Rule rules[] = {
	{"pg_class", 0,
		"oid relname relnamespace reltype reloftype @relowner relam ~relfilenode @reltablespace "
		"-relpages -reltuples -relallvisible reltoastrelid ~relhasindex relisshared "
		"relpersistence relkind relnatts relchecks ~relhasrules ~relhastriggers ~relhassubclass "
		"relrowsecurity relforcerowsecurity relispopulated relreplident relispartition "
	"relrewrite -relfrozenxid -relminmxid @relacl reloptions relpartbound -relallfrozen"},
	{"pg_aggregate", ProcedureRelationId,
		"*aggfnoid aggkind aggnumdirectargs aggtransfn aggfinalfn aggcombinefn aggserialfn "
		"aggdeserialfn aggmtransfn aggminvtransfn aggmfinalfn aggfinalextra aggmfinalextra "
		"aggfinalmodify aggmfinalmodify aggsortop aggtranstype aggtransspace aggmtranstype "
	"aggmtransspace agginitval aggminitval"},
	{"pg_am", 0, "oid amname amhandler amtype"},
	{"pg_amop", 0,
		"oid amopfamily amoplefttype amoprighttype amopstrategy amoppurpose amopopr amopmethod "
	"amopsortfamily"},
	{"pg_amproc", 0, "oid amprocfamily amproclefttype amprocrighttype amprocnum amproc"},
	{"pg_attrdef", 0, "oid adrelid adnum adbin"},
	{"pg_attribute", RelationRelationId,
		"*attrelid attname atttypid attstattarget attlen attnum attndims attcacheoff atttypmod "
		"attbyval attalign attstorage attcompression attnotnull atthasdef ~atthasmissing "
		"attidentity attgenerated attisdropped attislocal attinhcount attcollation @attacl "
	"attoptions attfdwoptions ~attmissingval"},
	{"pg_cast", 0, "oid castsource casttarget castfunc castcontext castmethod"},
	{"pg_collation", 0,
		"oid collname collnamespace @collowner collprovider collisdeterministic collencoding "
	"collcollate collctype colliculocale ~collversion colllocale collicurules"},
	{"pg_constraint", 0,
		"oid conname connamespace contype condeferrable condeferred convalidated conrelid "
		"contypid conindid conparentid confrelid confupdtype confdeltype confmatchtype "
		"conislocal coninhcount connoinherit conkey confkey conpfeqop conppeqop conffeqop "
	"confdelsetcols conexclop conbin conenforced conperiod"},
	{"pg_conversion", 0,
	"oid conname connamespace @conowner conforencoding contoencoding conproc condefault"},
	{"pg_default_acl", 0, "oid @defaclrole defaclnamespace defaclobjtype @defaclacl"},
	{"pg_depend", 0, "^classid *objid objsubid refclassid refobjid refobjsubid deptype"},
	{"pg_description", 0, "*objoid ^classoid objsubid description"},
	{"pg_enum", TypeRelationId, "oid *enumtypid enumsortorder enumlabel"},
	{"pg_event_trigger", 0, "oid evtname evtevent @evtowner evtfoid evtenabled evttags"},
	{"pg_extension", 0,
	"oid extname @extowner extnamespace extrelocatable extversion extconfig extcondition"},
	{"pg_foreign_data_wrapper", 0,
	"oid fdwname @fdwowner fdwhandler fdwvalidator @fdwacl fdwoptions fdwconnection"},
	{"pg_foreign_server", 0, "oid srvname @srvowner srvfdw srvtype srvversion @srvacl srvoptions"},
	{"pg_foreign_table", RelationRelationId, "*ftrelid ftserver ftoptions"},
	{"pg_index", RelationRelationId,
		"*indexrelid indrelid indnatts indnkeyatts indisunique indnullsnotdistinct indisprimary "
		"indisexclusion indimmediate indisclustered ~indisvalid -indcheckxmin -indisready "
	"indislive indisreplident indkey indcollation indclass indoption indexprs indpred"},
	{"pg_inherits", RelationRelationId, "*inhrelid inhparent inhseqno inhdetachpending"},
	{"pg_init_privs", 0, "*objoid ^classoid objsubid privtype @initprivs"},
	{"pg_language", 0,
	"oid lanname @lanowner lanispl lanpltrusted lanplcallfoid laninline lanvalidator @lanacl"},
	{"pg_namespace", 0, "oid nspname @nspowner @nspacl"},
	{"pg_opclass", 0,
	"oid opcmethod opcname opcnamespace @opcowner opcfamily opcintype opcdefault opckeytype"},
	{"pg_operator", 0,
		"oid oprname oprnamespace @oprowner oprkind oprcanmerge oprcanhash oprleft oprright "
	"oprresult oprcom oprnegate oprcode oprrest oprjoin"},
	{"pg_opfamily", 0, "oid opfmethod opfname opfnamespace @opfowner"},
	{"pg_partitioned_table", RelationRelationId,
	"*partrelid partstrat partnatts partdefid partattrs partclass partcollation partexprs"},
	{"pg_policy", 0, "oid polname polrelid polcmd polpermissive @polroles polqual polwithcheck"},
	{"pg_proc", 0,
		"oid proname pronamespace @proowner prolang procost prorows provariadic prosupport "
		"prokind prosecdef proleakproof proisstrict proretset provolatile proparallel pronargs "
		"pronargdefaults prorettype proargtypes proallargtypes proargmodes proargnames "
	"proargdefaults protrftypes prosrc probin prosqlbody proconfig @proacl"},
	{"pg_publication", 0,
		"oid pubname @pubowner puballtables pubinsert pubupdate pubdelete pubtruncate pubviaroot "
	"pubgencols puballsequences"},
	{"pg_publication_namespace", 0, "oid pnpubid pnnspid"},
	{"pg_publication_rel", 0, "oid prpubid prrelid prqual prattrs prexcept"},
	{"pg_range", TypeRelationId,
		"*rngtypid rngsubtype rngmultitypid rngcollation rngsubopc rngcanonical rngsubdiff "
	"rngconstruct2 rngconstruct3 rngmltconstruct0 rngmltconstruct1 rngmltconstruct2"},
	{"pg_rewrite", 0, "oid rulename ev_class ev_type ev_enabled is_instead ev_qual ev_action"},
	{"pg_seclabel", 0, "*objoid ^classoid objsubid provider label"},
	{"pg_sequence", RelationRelationId,
	"*seqrelid seqtypid seqstart seqincrement seqmax seqmin seqcache seqcycle"},
	{"pg_shdepend", 0, "-dbid ^classid *objid objsubid refclassid @refobjid deptype"},
	{"pg_statistic_ext", 0,
	"oid stxrelid stxname stxnamespace @stxowner stxstattarget stxkeys stxkind stxexprs"},
	{"pg_subscription", 0,
		"oid -subdbid subskiplsn subname @subowner subenabled subbinary substream subtwophasestate "
		"subdisableonerr subconninfo subslotname subsynccommit subpublications suborigin "
		"subpasswordrequired subrunasowner subfailover subretaindeadtuples submaxretention "
	"subretentionactive subserver subwalrcvtimeout"},
	{"pg_subscription_rel", SubscriptionRelationId, "*srsubid srrelid srsubstate srsublsn"},
	{"pg_transform", 0, "oid trftype trflang trffromsql trftosql"},
	{"pg_trigger", 0,
		"oid tgrelid tgparentid tgname tgfoid tgtype tgenabled tgisinternal tgconstrrelid "
		"tgconstrindid tgconstraint tgdeferrable tginitdeferred tgnargs tgattr tgargs tgqual "
	"tgoldtable tgnewtable"},
	{"pg_ts_config", 0, "oid cfgname cfgnamespace @cfgowner cfgparser"},
	{"pg_ts_config_map", TSConfigRelationId, "*mapcfg maptokentype mapseqno mapdict"},
	{"pg_ts_dict", 0, "oid dictname dictnamespace @dictowner dicttemplate dictinitoption"},
	{"pg_ts_parser", 0, "oid prsname prsnamespace prsstart prstoken prsend prsheadline prslextype"},
	{"pg_ts_template", 0, "oid tmplname tmplnamespace tmplinit tmpllexize"},
	{"pg_type", 0,
		"oid typname typnamespace @typowner typlen typbyval typtype typcategory typispreferred "
		"typisdefined typdelim typrelid typsubscript typelem typarray typinput typoutput "
		"typreceive typsend typmodin typmodout typanalyze typalign typstorage typnotnull "
	"typbasetype typtypmod typndims typcollation typdefaultbin typdefault @typacl"},
	{"pg_user_mapping", 0, "oid @umuser umserver umoptions"},
};

/* The system catalogs whose rows are not sent to other nodes as catalog rows. */
static const char *const not_replicated[] = {

	/*
	 * The next two catalogs hold large objects, which writeset/large_objects.c sends in a form
	 * that every major version can read.
	 */
	"pg_largeobject", "pg_largeobject_metadata",

	/*
	 * The next catalogs are shared by all databases of a server.  The code in replication/roles
	 * replicates the parts that concern roles and this database.
	 */
	"pg_auth_members", "pg_authid", "pg_database", "pg_db_role_setting", "pg_parameter_acl",
	"pg_shdescription", "pg_shseclabel",

	/* each server has its own contents in these catalogs, which are not replicated at all */
	"pg_replication_origin", "pg_statistic", "pg_statistic_ext_data", "pg_tablespace"
};

/* Cache of the RaftCatalog structs that this process has built so far, in CacheMemoryContext. */
static List *described = NIL;

/*
 * Raises the error for a catalog that this file does not list, or for an unlisted column of it if
 * "column" is not NULL.
 */
pg_noreturn static void
refuse_unknown(const char *catalog, const char *column)
{
	ereport(ERROR,
			(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
			 errmsg("cannot replicate system catalog \"%s\"", catalog),
			 column != NULL ? errdetail("raft_pg does not know its column \"%s\".", column) :
			 errdetail("raft_pg does not know this catalog."),
			 errhint("Install a version of raft_pg that supports this server.")));
}

/*
 * Looks up a column in rule->columns, and returns the character (one of MARKS) that precedes its
 * name there, such as '-' for a local column, or a space if the name has no prefix.  Raises an
 * ERROR if the rule does not list the column.
 */
static char
find_mark(const Rule *rule, const char *column)
{
	for (const char *word = rule->columns; *word != '\0'; word += strspn(word, " "))
	{
		const char *name = word + strspn(word, MARKS);
		size_t		length = strcspn(name, " ");

		if (length == strlen(column) && strncmp(name, column, length) == 0)
			return name == word ? ' ' : word[0];
		word = name + length;
	}
	refuse_unknown(rule->name, column);
}

/*
 * Fills in the fields of a RaftCatalog that describe its columns: whether, according to "rule",
 * each column is equal on all nodes, contains role or tablespace OIDs, or is local
 * (RaftColumnClass), the codec with which its values are sent, and which columns identify the
 * object to which a row belongs.
 */
static void
describe_columns(RaftCatalog *catalog, const Rule *rule)
{
	int			n = catalog->descriptor->natts;

	catalog->classes = palloc(n * sizeof(RaftColumnClass));
	catalog->is_sent = palloc(n * sizeof(bool));
	catalog->codecs = palloc0(n * sizeof(RaftCodec *));
	catalog->owner_class = OidIsValid(rule->owner_class) ? rule->owner_class : catalog->oid;
	catalog->owner_column = 1;
	for (int i = 0; i < n; i++)
	{
		Form_pg_attribute column = TupleDescAttr(catalog->descriptor, i);
		char		mark = find_mark(rule, NameStr(column->attname));

		catalog->classes[i] = mark == '@' ? RAFT_COLUMN_MAPPED :
			mark == '-' || mark == '~' ? RAFT_COLUMN_LOCAL : RAFT_COLUMN_SHARED;
		catalog->is_sent[i] = mark != '-';
		if (mark == '*')
			catalog->owner_column = column->attnum;
		if (mark == '^')
			catalog->class_column = column->attnum;
		if (column->atttypid != ANYARRAYOID)
			catalog->codecs[i] =
				raft_codec_make(column->atttypid == REGPROCOID ? OIDOID : column->atttypid);
	}
	catalog->has_objects = catalog->owner_class == catalog->oid && catalog->class_column == 0;
}

/*
 * Chooses the index by which the rows of a catalog are looked up, and prepares scan keys for it.
 * We use the primary key.  pg_depend and pg_shdepend have none, so there we use the index on the
 * dependent object.
 */
static void
describe_key(RaftCatalog *catalog, Relation relation)
{
	Relation	index;

	catalog->index = catalog->oid == DependRelationId ? DependDependerIndexId :
		catalog->oid == SharedDependRelationId ? SharedDependDependerIndexId :
		raft_primary_key(relation);
	index = index_open(catalog->index, AccessShareLock);
	catalog->n_keys = IndexRelationGetNumberOfKeyAttributes(index);
	catalog->keys = palloc(catalog->n_keys * sizeof(ScanKeyData));
	for (int i = 0; i < catalog->n_keys; i++)
	{
		Oid			type = index->rd_opcintype[i];
		Oid			equals =
			get_opfamily_member(index->rd_opfamily[i], type, type, BTEqualStrategyNumber);

		ScanKeyInit(&catalog->keys[i], index->rd_index->indkey.values[i], BTEqualStrategyNumber,
					get_opcode(equals), (Datum) 0);
	}
	index_close(index, AccessShareLock);
}

/*
 * Builds the RaftCatalog for a catalog, and caches it for the life of this process.  It needs no
 * invalidation, because no statement can change the columns of a system catalog.
 */
static const RaftCatalog *
describe_catalog(Oid oid, const Rule *rule)
{
	Relation	relation = table_open(oid, AccessShareLock);
	MemoryContext context = MemoryContextSwitchTo(CacheMemoryContext);
	RaftCatalog *catalog = palloc0(sizeof(RaftCatalog));

	catalog->oid = oid;
	catalog->name = rule->name;
	catalog->descriptor = CreateTupleDescCopyConstr(RelationGetDescr(relation));
	describe_columns(catalog, rule);
	describe_key(catalog, relation);
	described = lappend(described, catalog);
	MemoryContextSwitchTo(context);
	table_close(relation, AccessShareLock);
	return catalog;
}

const RaftCatalog *
raft_catalog_get(Oid relation)
{
	const char *name;

	if (!IsCatalogRelationOid(relation))
		return NULL;
	foreach_ptr(RaftCatalog, known, described)
	{
		if (known->oid == relation)
			return known;
	}
	if (get_rel_relkind(relation) != RELKIND_RELATION)
		return NULL;
	name = get_rel_name(relation);
	for (int i = 0; i < (int) lengthof(rules); i++)
	{
		if (strcmp(rules[i].name, name) == 0)
			return describe_catalog(relation, &rules[i]);
	}
	for (int i = 0; i < (int) lengthof(not_replicated); i++)
	{
		if (strcmp(not_replicated[i], name) == 0)
			return NULL;
	}
	refuse_unknown(name, NULL);
}

List *
raft_catalogs_all(void)
{
	List	   *catalogs = NIL;

	for (int i = 0; i < (int) lengthof(rules); i++)
	{
		Oid			oid = get_relname_relid(rules[i].name, PG_CATALOG_NAMESPACE);

		if (OidIsValid(oid))
			catalogs = lappend(catalogs, unconstify(RaftCatalog *, raft_catalog_get(oid)));
	}
	raft_assert(((const RaftCatalog *) linitial(catalogs))->oid == RelationRelationId);
	return catalogs;
}

Datum
raft_row_value(const RaftCatalog *catalog, HeapTuple row, int column, bool *isnull)
{
	return heap_getattr(row, column, catalog->descriptor, isnull);
}

HeapTuple
raft_row_replace(const RaftCatalog *catalog, HeapTuple row, int column, Datum value)
{
	bool		isnull = value == (Datum) 0;

	return heap_modify_tuple_by_cols(row, catalog->descriptor, 1, &column, &value, &isnull);
}

ObjectAddress
raft_catalog_row_object(const RaftCatalog *catalog, HeapTuple row)
{
	ObjectAddress owner = {.classId = catalog->owner_class};
	bool		isnull;

	owner.objectId = DatumGetObjectId(raft_row_value(catalog, row, catalog->owner_column, &isnull));
	if (catalog->class_column != 0)
		owner.classId =
			DatumGetObjectId(raft_row_value(catalog, row, catalog->class_column, &isnull));
	return owner;
}

List *
raft_catalog_find_first(const RaftCatalog *catalog, HeapTuple key, Snapshot snapshot, int limit)
{
	ScanKeyData keys[INDEX_MAX_KEYS];

	for (int i = 0; i < catalog->n_keys; i++)
	{
		bool		isnull;

		keys[i] = catalog->keys[i];
		keys[i].sk_argument = raft_row_value(catalog, key, keys[i].sk_attno, &isnull);
		raft_assert(!isnull);
	}
	return raft_catalog_scan_first(catalog->oid, catalog->index, keys, catalog->n_keys, snapshot, limit);
}

List *
raft_catalog_find(const RaftCatalog *catalog, HeapTuple key, Snapshot snapshot)
{
	return raft_catalog_find_first(catalog, key, snapshot, PG_INT32_MAX);
}

void
raft_catalog_delete_local_rows(Oid catalog, Oid index, AttrNumber column, Oid value)
{
	Relation	relation = table_open(catalog, RowExclusiveLock);

	foreach_tuple(tuple, raft_catalog_rows(catalog, index, column, value, NULL))
		CatalogTupleDelete(relation, &tuple->t_self);
	table_close(relation, NoLock);
}

void
raft_catalog_report_difference(const char *catalog, const char *detail)
{
	ereport(ERROR,
			(errcode(RAFT_ERRCODE_DIFFERS),
			 errmsg("system catalog \"%s\" differs from that of the other nodes", catalog),
			 errdetail_internal("%s", detail),
			 errhint("Repair this node with raft_repair().")));
}
