# raft_pg: Raft consensus between PostgreSQL servers.
#
#   make [install] [PG_CONFIG=]   build and install, as with any PGXS extension
#   make demo                     show a group of three servers on this machine
#   make check[-quick]            run the tests, or those that take a minute
#   make help                     list all goals (test/goals.mk)

PG_CONFIG ?= pg_config

# Path of the sources from the build directory, which differs from them in a VPATH build.
here := $(patsubst %/,%,$(dir $(lastword $(MAKEFILE_LIST))))

MODULE_big = raft_pg
EXTENSION = raft_pg
DATA_built = raft_pg--1.0.sql
DATA = $(notdir $(wildcard $(here)/raft_pg--*--*.sql))
PGFILEDESC = "raft_pg - Raft consensus between PostgreSQL servers"

# Every C file below src is a part of the library.
objects_of = $(sort $(patsubst $(here)/%.c,%.o,$(wildcard $(addprefix $(here)/,$(1)))))
OBJS := $(call objects_of,src/*.c src/*/*.c src/*/*/*.c)

REGRESS = $(sort $(notdir $(basename $(wildcard $(here)/sql/*.sql))))
ISOLATION = $(sort $(notdir $(basename $(wildcard $(here)/test/isolation/specs/*.spec))))
ISOLATION_OPTS = --inputdir=$(here)/test/isolation

# Treat PostgreSQL's headers as system headers, so that -Wall -Wextra only checks raft_pg.
PG_CPPFLAGS = -isystem $(includedir_server) -isystem $(libpq_srcdir) -I$(srcdir:/=)/src
# Injection points, where tests can hold a process or make it fail (src/util/injection_point.h),
# and limits that are low enough for a test to reach.  Never use this for a real server.
# files_with_test_macros in test/server.sh must list each macro that this or the next option changes.
ifdef INJECTION_POINTS
PG_CPPFLAGS += -DRAFT_INJECTION_POINTS -DRAFT_MAX_RUNS=16
# These tests are part of the library, because it does not export its functions.
OBJS += $(call objects_of,test/unit/host/*.c)
endif

# Speaks one version of the protocol more than there is (src/raft/wire/message.h): for tests of
# servers that are updated one at a time.
ifdef PROTOCOL_TRIAL
PG_CPPFLAGS += -DRAFT_PROTOCOL_TRIAL=1
endif

# The language is C23.  GCC 12, with which Debian 12 builds its packages, knows it only as "2x".
PG_CFLAGS = -std=gnu2x -pthread -fvisibility=hidden -Wall -Wextra -Wno-unused-parameter -Wno-declaration-after-statement
SHLIB_LINK_INTERNAL = $(libpq)
SHLIB_LINK = -pthread $(filter -lssl -lcrypto,$(LIBS))

# The HTTP server (src/http) needs libmicrohttpd.  Without that, or with WITHOUT_HTTP=1, it is left out.
ifndef WITHOUT_HTTP
has_microhttpd := $(shell { $(shell $(PG_CONFIG) --cc 2>/dev/null) $(CPPFLAGS) \
	-include microhttpd.h -E -x c /dev/null; } >/dev/null 2>&1 && echo yes)
endif
ifeq ($(has_microhttpd),yes)
PG_CPPFLAGS += -DUSE_MICROHTTPD
SHLIB_LINK += -lmicrohttpd
else
OBJS := $(filter-out src/http/%,$(OBJS)) src/http/setting.o
endif

# Returns the options if the compiler and the linker can make a library with them, and else nothing.
if_supported = $(shell file=$$(mktemp) && echo 'int probe(void) { return 0; }' | \
	$(CC) -Werror $(1) -shared -fPIC -x c -o "$$file" - >/dev/null 2>&1 && echo $(1); rm -f "$$file")

# A commit passes through many small functions, and often calls the server.  These options save processor
# time there, but make each link slow.  So WITHOUT_LTO=1 suits development.
ifndef WITHOUT_LTO
PG_CFLAGS += $(or $(call if_supported,-flto=auto),$(call if_supported,-flto)) $(call if_supported,-fno-plt)
endif

# Counts the executed lines for gcov (test/coverage).
ifdef RAFT_COVERAGE
PG_CFLAGS += -O0 --coverage -fprofile-update=atomic -fdata-sections
OBJS += test/coverage/counters.o
SHLIB_LINK += -Wl,--wrap=__gcov_exit,-T,$(srcdir)/test/coverage/counters.ld
endif

# Bitcode, for inlining into JIT-compiled queries, would be useless here.
override with_llvm = no

# Defines own_goals, which need no PGXS.  A package that only builds the library may not have the file.
.DEFAULT_GOAL := all
-include $(here)/test/goals.mk

ifneq (,$(filter-out $(own_goals),$(or $(MAKECMDGOALS),all)))

PGXS := $(shell $(PG_CONFIG) --pgxs)
ifeq (,$(wildcard $(PGXS)))
$(error $(PG_CONFIG) does not lead to PGXS: install postgresql-server-dev, or set PG_CONFIG)
endif

REGRESS_PREP = server-preloads

# The sessions of these tests outlast the leaderships of their groups.
installcheck: export PGOPTIONS += -c raft_pg.keep_session=on

EXTRA_CLEAN = build $(literals) src/http/*.o

include $(PGXS)

# A member that has not preloaded the library loads it by local_preload_libraries, which looks only
# in "plugins" (src/replication/roles/fallback_settings.c).
.PHONY: install-plugin uninstall-plugin
install: install-plugin
install-plugin:
	$(MKDIR_P) '$(DESTDIR)$(pkglibdir)/plugins'
	ln -sf ../$(MODULE_big)$(DLSUFFIX) '$(DESTDIR)$(pkglibdir)/plugins/'

uninstall: uninstall-plugin
uninstall-plugin:
	rm -f '$(DESTDIR)$(pkglibdir)/plugins/$(MODULE_big)$(DLSUFFIX)'

# The script of SQL version 1.0 consists of the files in src/sql, in the order of their names.
$(DATA_built): $(sort $(wildcard $(srcdir)/src/sql/*.sql))
	cat $^ >$@

# The long queries of raft_check() and the status page are files of their own, and become string literals
# of the library.
queries = $(addprefix src/status/,server_facts.sql.inc compare_facts.sql.inc)
page = $(addprefix src/http/page/,index.html.inc status.css.inc status.js.inc)
literals = $(queries) $(page)
src/status/facts.o: $(queries)
src/http/requests.o: $(page)
$(literals): %.inc: %
	@mkdir -p $(@D)
	sed -e 's/[\\"?]/\\&/g' -e 's/.*/"&\\n"/' $< >$@

# Debian's PGXS does not track header dependencies.
$(OBJS): $(wildcard $(srcdir)/src/*.h $(srcdir)/src/*/*.h $(srcdir)/src/*/*/*.h $(srcdir)/test/unit/host/*.h)

# Use absolute names, or make would find the source directories through VPATH.
object_directories := $(addprefix $(CURDIR)/,$(sort $(dir $(OBJS))))
$(OBJS): | $(object_directories)
$(object_directories):
	@mkdir -p $@

# PostgreSQL's headers include those of the libraries with which it was built, but its packages do not
# always depend on them.  Name all that are missing, instead of failing in the middle of the build.
needed_headers = 'postgres.h PostgreSQL' 'libpq-fe.h libpq' \
	$(if $(filter openssl,$(with_ssl)),'openssl/ssl.h OpenSSL') $(if $(filter yes,$(with_icu)),'unicode/ucol.h ICU')

.PHONY: headers-exist
$(OBJS): | headers-exist
headers-exist:
	@command -v $(firstword $(CC)) >/dev/null || { echo 'The C compiler $(CC) is missing.' >&2; exit 1; }
	@status=0; for needed in $(needed_headers); do set -- $$needed; \
		echo "#include <$$1>" | $(CC) $(CPPFLAGS) -E -x c - >/dev/null 2>&1 || { status=1; \
			echo "The header $$1 is missing or unusable: install the development files of $$2." >&2; }; \
	done; exit $$status

clean: $(if $(own_goals),clean-simulator)

# Check that the server preloads raft_pg and has no group, unless pg_regress starts a temporary one.
# A group that an earlier run has left does not count, since pg_regress drops its database.
.PHONY: server-preloads
server-preloads:
ifeq (,$(findstring --temp-instance,$(REGRESS_OPTS) $(EXTRA_REGRESS_OPTS)))
	@libraries=$$('$(bindir)/psql' -XAtq -d postgres -c 'SHOW shared_preload_libraries') || exit 1; \
	case ",$$libraries," in \
		*raft_pg*) ;; \
		*) echo "make installcheck: the server must have shared_preload_libraries = 'raft_pg' and be restarted" >&2; \
		   exit 1;; \
	esac
	@found=$$('$(bindir)/psql' -XAtq -d postgres -c "SELECT string_agg(datname, ', ') \
		FROM pg_database d JOIN pg_shseclabel l ON (objoid, classoid) = (d.oid, d.tableoid) \
		WHERE provider = 'raft_pg' AND datname <> '$(CONTRIB_TESTDB)'" \
		-c 'SHOW raft_pg.databases') || exit 1; \
	[ -z "$$found" ] || { set -f; \
		echo 'make installcheck: the server already has a Raft group, or is set up for one, in:' $$found; \
		echo 'The tests need a server without groups, and with an empty raft_pg.databases.'; \
		exit 1; } >&2
endif

endif
