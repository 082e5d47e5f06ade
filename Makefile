# raft_pg: Raft consensus between PostgreSQL servers.
#
#   make help                     print this list
#   make demo [KEEP=1]            show a group of three servers on this machine; ACT=adopt,
#                                 commit, failover, replace or lost: one part of the story
#   make check                    run all tests but the long runs; writes only to a temporary
#                                 directory
#   make check SUBJECT=commit     run the tests of one subject, in about a minute; SUBJECT=list
#                                 prints the subjects
#   make unit [TEST=]             run the unit tests of the core, the codecs and the commit order
#   make check-long [TESTS=]      run the long forms of tests that walk through crashes, failures
#                                 and random steps
#   make torture [ROUNDS=50 MINUTES=30 SEED= JOBS=1]
#                                 faults of all kinds under load: nothing is lost, and what clients
#                                 see is consistent
#   make differential [TRANSACTIONS=10000 SEED= WITHOUT= SCRIPT= JOBS=1]
#                                 random transactions do on a group what they do on a plain server
#   make check-versions PG_SOURCES='/tree ..'
#                                 the same on servers built from source, with assertions
#   make pg-suites [PG_SOURCE=/tree]
#                                 run PostgreSQL's own tests on three servers whose leader changes
#                                 after each, and compare all tables and catalogs
#   make apps [APP=django]        run real applications through a failover; installs their packages
#   make [install] [PG_CONFIG=]   build and install, as with any PGXS extension
#   make deb                      build packages for Debian in build/, and check them with lintian
#   make check-deb                install them in a private view of this machine, and adopt a
#                                 database as the manual says; needs root
#   make check-compose            check the example's Compose file; needs Docker Compose, but no
#                                 Docker engine
#   make dist                     put the last commit into an archive for PGXN, in build/
#   make installcheck             run the SQL tests in a running server that preloads raft_pg
#   make ladder [SEEDS=] [TEST= SEED= TRACE=1]
#                                 run the simulator's tests
#   make scripts [REWRITE=1]      run scripted races and compare their traces line by line
#   make coverage [SEEDS=]        measure how much of src/raft/core and src/raft/wire the simulator
#                                 covers
#   make simulate SEEDS=1000000   simulate groups with random faults, one per seed
#   make mutants [MUTANT=]        put back old bugs of the algorithm and the servers: tests must
#                                 find each
#   make fuzz [SECONDS=60]        feed random bytes to the decoders and to a core
#   make explore [SECONDS=600]    try every order of events: searches of all kinds to small depths,
#                                 then one as deep as the time allows
#   make bench [CLIENTS= DURATION= ROUNDS=]
#                                 compare with quorum replication; also IDLE=30, MEMORY=10min,
#                                 FAILOVER=20, READS=1, SNAPSHOT=1024, TRANSACTIONS=1, BULK=1,
#                                 LAG=300, DELAYS=1, CHART=file.svg

PG_CONFIG ?= pg_config

# Path of the sources from the build directory, which differs from them in a VPATH build.
here := $(patsubst %/,%,$(dir $(lastword $(MAKEFILE_LIST))))

MODULE_big = raft_pg
EXTENSION = raft_pg
DATA = raft_pg--1.0.sql
PGFILEDESC = "raft_pg - Raft consensus between PostgreSQL servers"

OBJS = \
	src/api/catalog_checksums.o \
	src/api/check.o \
	src/api/checksum.o \
	src/api/clone.o \
	src/api/cluster.o \
	src/api/contents.o \
	src/api/join.o \
	src/api/leave.o \
	src/api/log.o \
	src/api/members.o \
	src/api/nodes.o \
	src/api/on_leader.o \
	src/api/positions.o \
	src/api/propose.o \
	src/api/recover.o \
	src/api/roles.o \
	src/api/skip.o \
	src/api/snapshots.o \
	src/api/start.o \
	src/api/starter.o \
	src/api/state.o \
	src/api/stats.o \
	src/api/tables.o \
	src/api/transfer.o \
	src/api/verify.o \
	src/api/wait.o \
	src/hooks.o \
	src/raft/core/append.o \
	src/raft/core/batching.o \
	src/raft/core/convert.o \
	src/raft/core/election.o \
	src/raft/core/forward.o \
	src/raft/core/health.o \
	src/raft/core/lease.o \
	src/raft/core/membership.o \
	src/raft/core/progress.o \
	src/raft/core/read.o \
	src/raft/core/receive.o \
	src/raft/core/removal.o \
	src/raft/core/replication.o \
	src/raft/core/snapshot.o \
	src/raft/core/step.o \
	src/raft/core/trail.o \
	src/raft/core/transfer.o \
	src/raft/core/witness.o \
	src/raft/core/writes.o \
	src/raft/wire/confchange.o \
	src/raft/wire/config.o \
	src/raft/wire/frame.o \
	src/raft/wire/greeting.o \
	src/raft/wire/message.o \
	src/raft/wire/names.o \
	src/raft/wire/record.o \
	src/raft_pg.o \
	src/replication/adoption/adopter.o \
	src/replication/adoption/sessions.o \
	src/replication/apply/alignment.o \
	src/replication/apply/applier.o \
	src/replication/apply/batch.o \
	src/replication/apply/blockers.o \
	src/replication/apply/builder.o \
	src/replication/apply/chunks.o \
	src/replication/apply/command.o \
	src/replication/apply/function.o \
	src/replication/apply/kinds.o \
	src/replication/apply/maintenance.o \
	src/replication/apply/parallel.o \
	src/replication/apply/pause.o \
	src/replication/apply/retry.o \
	src/replication/apply/scope.o \
	src/replication/apply/session.o \
	src/replication/apply/skip.o \
	src/replication/apply/statistics.o \
	src/replication/apply/transaction.o \
	src/replication/catalog/apply.o \
	src/replication/catalog/capture.o \
	src/replication/catalog/catalogs.o \
	src/replication/catalog/changes.o \
	src/replication/catalog/constants.o \
	src/replication/catalog/files.o \
	src/replication/catalog/merge.o \
	src/replication/catalog/refresh.o \
	src/replication/catalog/relations.o \
	src/replication/catalog/rows.o \
	src/replication/catalog/store.o \
	src/replication/catalog/temporary.o \
	src/replication/catalog/upgrade.o \
	src/replication/commit/analyzed.o \
	src/replication/commit/chunks.o \
	src/replication/commit/commit.o \
	src/replication/commit/fence.o \
	src/replication/commit/local.o \
	src/replication/commit/request.o \
	src/replication/commit/streaming.o \
	src/replication/commit/taken.o \
	src/replication/ddl/libraries.o \
	src/replication/ddl/roles.o \
	src/replication/ddl/statement.o \
	src/replication/ddl/triggers.o \
	src/replication/ddl/unlogged.o \
	src/replication/indexes/build.o \
	src/replication/indexes/creators.o \
	src/replication/indexes/insert.o \
	src/replication/indexes/path.o \
	src/replication/indexes/settings.o \
	src/replication/indexes/unbuilt.o \
	src/replication/indexes/watchdog.o \
	src/replication/indexes/writers.o \
	src/replication/order/applying.o \
	src/replication/order/order.o \
	src/replication/order/position.o \
	src/replication/order/pressure.o \
	src/replication/order/shared.o \
	src/replication/order/throttle.o \
	src/replication/roles/apply.o \
	src/replication/roles/changes.o \
	src/replication/roles/describe.o \
	src/replication/roles/members.o \
	src/replication/roles/records.o \
	src/replication/roles/state.o \
	src/replication/roles/store.o \
	src/replication/snapshot/contents.o \
	src/replication/snapshot/definitions.o \
	src/replication/snapshot/historic.o \
	src/replication/snapshot/install.o \
	src/replication/snapshot/kept_files.o \
	src/replication/snapshot/locks.o \
	src/replication/snapshot/progress.o \
	src/replication/snapshot/remote.o \
	src/replication/snapshot/requests.o \
	src/replication/snapshot/rows.o \
	src/replication/snapshot/serving.o \
	src/replication/snapshot/source.o \
	src/replication/snapshot/worker.o \
	src/replication/writeset/apply.o \
	src/replication/writeset/capture.o \
	src/replication/writeset/codec.o \
	src/replication/writeset/containers.o \
	src/replication/writeset/decode.o \
	src/replication/writeset/encode.o \
	src/replication/writeset/events.o \
	src/replication/writeset/identity.o \
	src/replication/writeset/large_objects.o \
	src/replication/writeset/layout.o \
	src/replication/writeset/origin.o \
	src/replication/writeset/postponed.o \
	src/replication/writeset/references.o \
	src/replication/writeset/replicated.o \
	src/replication/writeset/search.o \
	src/replication/writeset/segments.o \
	src/replication/writeset/sequences.o \
	src/replication/writeset/tids.o \
	src/replication/writeset/unseen.o \
	src/replication/writeset/values.o \
	src/replication/writeset/versions.o \
	src/replication/writeset/xid_functions.o \
	src/replication/writeset/xids.o \
	src/server/catalog/applied.o \
	src/server/catalog/failures.o \
	src/server/catalog/guard.o \
	src/server/catalog/indexes.o \
	src/server/catalog/large_objects.o \
	src/server/catalog/named.o \
	src/server/catalog/node.o \
	src/server/catalog/old_rows.o \
	src/server/catalog/own_rows.o \
	src/server/catalog/peers.o \
	src/server/catalog/privileges.o \
	src/server/catalog/requests.o \
	src/server/catalog/roles.o \
	src/server/catalog/skips.o \
	src/server/catalog/table.o \
	src/server/group/control.o \
	src/server/group/crashloop.o \
	src/server/group/drain.o \
	src/server/group/group.o \
	src/server/group/health.o \
	src/server/group/history.o \
	src/server/group/launcher.o \
	src/server/group/listed.o \
	src/server/group/priority.o \
	src/server/group/process.o \
	src/server/group/published.o \
	src/server/group/startstop.o \
	src/server/group/state.o \
	src/server/group/status.o \
	src/server/log/base.o \
	src/server/log/identity.o \
	src/server/log/page_map.o \
	src/server/log/page_write.o \
	src/server/log/pages.o \
	src/server/log/reader.o \
	src/server/log/recover.o \
	src/server/log/ring.o \
	src/server/log/scan.o \
	src/server/log/size.o \
	src/server/log/tableam.o \
	src/server/log/vacuum.o \
	src/server/log/writer.o \
	src/server/net/admission.o \
	src/server/net/ask.o \
	src/server/net/conninfo.o \
	src/server/net/delivery.o \
	src/server/net/dial.o \
	src/server/net/environment.o \
	src/server/net/inbox.o \
	src/server/net/link.o \
	src/server/net/login.o \
	src/server/net/lookup.o \
	src/server/net/peer.o \
	src/server/net/peer_log.o \
	src/server/net/refusals.o \
	src/server/net/shutdown.o \
	src/server/net/stream.o \
	src/server/net/stream_error.o \
	src/server/proposal/confchange.o \
	src/server/proposal/outcome.o \
	src/server/proposal/proposals.o \
	src/server/proposal/propose.o \
	src/server/proposal/read.o \
	src/server/proposal/slots.o \
	src/server/proposal/waiting.o \
	src/session/deposed.o \
	src/session/linearizable.o \
	src/session/login.o \
	src/session/notifier.o \
	src/session/read_only.o \
	src/session/relay.o \
	src/session/residents.o \
	src/session/statement.o \
	src/util/catalog_rows.o \
	src/util/core_host.o \
	src/util/dependents.o \
	src/util/forced_settings.o \
	src/util/log_throttle.o \
	src/util/pg_private.o \
	src/util/pg_private_login.o \
	src/util/privileges.o \
	src/util/queue.o \
	src/util/settings.o \
	src/util/spill.o \
	src/util/storage.o \
	src/worker/actions.o \
	src/worker/availability.o \
	src/worker/boot.o \
	src/worker/chunks.o \
	src/worker/confchange.o \
	src/worker/flusher.o \
	src/worker/formation.o \
	src/worker/forward.o \
	src/worker/founders.o \
	src/worker/health.o \
	src/worker/pace.o \
	src/worker/probe.o \
	src/worker/publish.o \
	src/worker/reads.o \
	src/worker/reasons.o \
	src/worker/retention.o \
	src/worker/snapshots.o \
	src/worker/space.o \
	src/worker/transfer.o \
	src/worker/worker.o

REGRESS = $(sort $(notdir $(basename $(wildcard $(here)/sql/*.sql))))
ISOLATION = $(sort $(notdir $(basename $(wildcard $(here)/test/isolation/specs/*.spec))))
ISOLATION_OPTS = --inputdir=$(here)/test/isolation --load-extension=raft_pg

# Treat PostgreSQL's headers as system headers, so that -Wall -Wextra only checks raft_pg.
PG_CPPFLAGS = -isystem $(includedir_server) -isystem $(libpq_srcdir) -I$(srcdir:/=)/src
# Injection points, where tests can hold a process or make it fail (src/util/injection_point.h),
# and limits that are low enough for a test to reach.  Never use this for a real server.
ifdef INJECTION_POINTS
PG_CPPFLAGS += -DRAFT_INJECTION_POINTS -DRAFT_MAX_RUNS=16
# These tests are part of the library, because it does not export its functions.
OBJS += \
	test/unit/host/catalogs_test.o \
	test/unit/host/host_test.o \
	test/unit/host/inbox_test.o \
	test/unit/host/injection_point.o \
	test/unit/host/log_damage_test.o \
	test/unit/host/log_harness.o \
	test/unit/host/log_model.o \
	test/unit/host/log_test.o \
	test/unit/host/pace_test.o \
	test/unit/host/peers_test.o \
	test/unit/host/proposals_test.o \
	test/unit/host/queue_test.o \
	test/unit/host/settle_test.o \
	test/unit/host/writeset_test.o
endif

# Speaks one version of the protocol more than there is (src/raft/wire/message.h): for tests of
# servers that are updated one at a time.
ifdef PROTOCOL_TRIAL
PG_CPPFLAGS += -DRAFT_PROTOCOL_TRIAL=1
endif

PG_CFLAGS = -std=gnu11 -pthread -fvisibility=hidden -Wall -Wextra -Wno-unused-parameter -Wno-declaration-after-statement
SHLIB_LINK_INTERNAL = $(libpq)
SHLIB_LINK = -pthread $(filter -lssl -lcrypto,$(LIBS))

# Bitcode, for inlining into JIT-compiled queries, would be useless here.
override with_llvm = no

# These goals work without PGXS and an installed server.  PGXS also defines "check", but only to say
# that it is not supported.
own_goals = help check check-long torture differential check-versions pg-suites apps deb check-deb check-compose dist demo unit ladder simulate mutants bench scripts coverage fuzz explore

ifneq (,$(filter-out $(own_goals),$(or $(MAKECMDGOALS),all)))

PGXS := $(shell $(PG_CONFIG) --pgxs)
ifeq (,$(wildcard $(PGXS)))
$(error $(PG_CONFIG) does not lead to PGXS: install postgresql-server-dev, or set PG_CONFIG)
endif

REGRESS_PREP = server-preloads

# The sessions of these tests outlast the leaderships of their groups.
installcheck: export PGOPTIONS += -c raft_pg.keep_session=on

EXTRA_CLEAN = build

include $(PGXS)

# Debian's PGXS does not track header dependencies.
$(OBJS): $(wildcard $(srcdir)/src/*.h $(srcdir)/src/*/*.h $(srcdir)/src/*/*/*.h $(srcdir)/test/unit/host/*.h)

# Use absolute names, or make would find the source directories through VPATH.
object_directories := $(addprefix $(CURDIR)/,$(sort $(dir $(OBJS))))
$(OBJS): | $(object_directories)
$(object_directories):
	@mkdir -p $@

clean: clean-simulator

# Check that the server preloads raft_pg, unless pg_regress starts a temporary one.
server-preloads:
ifeq (,$(findstring --temp-instance,$(REGRESS_OPTS) $(EXTRA_REGRESS_OPTS)))
	@libraries=$$('$(bindir)/psql' -XAtq -d postgres -c 'SHOW shared_preload_libraries') || exit 1; \
	case ",$$libraries," in \
		*raft_pg*) ;; \
		*) echo "make installcheck: the server must have shared_preload_libraries = 'raft_pg' and be restarted" >&2; \
		   exit 1;; \
	esac
endif

endif

ifneq (,$(filter check,$(MAKECMDGOALS)))
check:
	@PG_CONFIG='$(PG_CONFIG)' SUBJECT='$(SUBJECT)' $(here)/test/run
endif

check-long:
	@PG_CONFIG='$(PG_CONFIG)' LONG=1 ONLY=servers SUBJECT='$(SUBJECT)' TESTS='$(TESTS)' $(here)/test/run

torture:
	@PG_CONFIG='$(PG_CONFIG)' LONG=1 ONLY=servers TESTS='$(or $(TESTS),_stress_)' JOBS='$(or $(JOBS),1)' ROUNDS='$(ROUNDS)' MINUTES='$(MINUTES)' SEED='$(SEED)' $(here)/test/run

differential:
	@PG_CONFIG='$(PG_CONFIG)' ONLY=differential JOBS='$(or $(JOBS),1)' TRANSACTIONS='$(TRANSACTIONS)' SEED='$(SEED)' WITHOUT='$(WITHOUT)' SCRIPT='$(SCRIPT)' $(here)/test/run

check-versions:
	@PG_SOURCES='$(PG_SOURCES)' PG_SUITE='$(PG_SUITE)' $(here)/test/versions

pg-suites:
	@PG_CONFIG='$(PG_CONFIG)' PG_SOURCE='$(PG_SOURCE)' SUITES='$(SUITES)' PARTS='$(PARTS)' PARALLEL='$(PARALLEL)' $(here)/test/suites/run

apps:
	@PG_CONFIG='$(PG_CONFIG)' APP='$(APP)' $(here)/test/apps/run

deb:
	@$(here)/test/debian/build

check-deb: deb
	@$(here)/test/debian/run

check-compose:
	@$(here)/test/compose

dist: archive = raft_pg-$(shell sed -n 's/^    "version": "\(.*\)",$$/\1/p' $(here)/META.json)
dist:
	@mkdir -p build
	git -C $(here) archive --prefix=$(archive)/ --output=$(CURDIR)/build/$(archive).zip HEAD

# prints the list at the beginning of this file
help:
	@sed -n '/^#   /s/^# //p; /^$$/q' '$(firstword $(MAKEFILE_LIST))'

demo:
	@PG_CONFIG='$(PG_CONFIG)' ACT='$(ACT)' $(here)/test/demo/run

bench:
	@PG_CONFIG='$(PG_CONFIG)' $(here)/test/bench/propose

# Mutants of the algorithm run in the simulator, those of the host in servers.  A name may exist in
# both; the simulator reports an unknown one.  With all mutants, one is also run under the
# sanitizers, to check the code that replays and shrinks a failure.
mutant := $(if $(filter command,$(firstword $(origin MUTANT))),$(MUTANT))
mutants:
	@if [ ! -e '$(here)/test/mutants/server/$(mutant).patch' ] || \
		[ -e '$(here)/test/mutants/core/$(mutant).patch' ] || \
		grep -q 'MUTANT_$(mutant)\>' $(here)/test/sim/host_mutants.h; then \
		$(MAKE) --no-print-directory -C $(here)/test/sim $@; \
	fi
	@[ -n '$(mutant)' ] || \
		$(MAKE) --no-print-directory -C $(here)/test/sim $@ FLAVOUR=san MUTANT=ACK_BEFORE_DURABLE
	@if [ -z '$(mutant)' ] || [ -e '$(here)/test/mutants/server/$(mutant).patch' ]; then \
		PG_CONFIG='$(PG_CONFIG)' ONLY=mutants MUTANT='$(mutant)' $(here)/test/run; \
	fi

ladder simulate scripts coverage:
	@$(MAKE) --no-print-directory -C $(here)/test/sim $@

unit fuzz:
	@$(MAKE) --no-print-directory -C $(here)/test/$@ $@

# Unless options ask for one particular search, first run searches of all kinds to small depths.
explore:
ifeq (,$(filter-out SECONDS=% PG_CONFIG=%,$(MAKEOVERRIDES)))
	@MAKEFLAGS= $(MAKE) --no-print-directory -C $(here)/test/explore check
endif
	@$(MAKE) --no-print-directory -C $(here)/test/explore explore

clean-simulator:
	$(MAKE) -C $(here)/test/sim clean

.PHONY: $(own_goals) server-preloads clean-simulator
