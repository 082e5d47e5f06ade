# raft_pg: Raft consensus between PostgreSQL servers.
#
#   make help                     print this list
#   make demo [KEEP=1]            show a group of three servers on this machine; ACT=commit, replace or lost: one part of the story
#   make check                    run all tests; writes nothing outside a temporary directory
#   make check-long [TESTS=]      run the long forms of tests that walk through crashes, failures and random steps
#   make torture [ROUNDS=50 MINUTES=30 SEED=]     faults of all kinds under load: nothing is lost, and what clients see is as promised
#   make check-versions PG_SOURCES='/tree ..'     the same on servers built from source, with assertions
#   make pg-suites [PG_SOURCE=/tree]               run PostgreSQL's own tests on the leader of three servers, and compare all tables
#   make [install] [PG_CONFIG=]   build and install, as with any PGXS extension
#   make installcheck             run the SQL tests in a running server that preloads raft_pg
#   make ladder [SEEDS=] [TEST= SEED= TRACE=1]     run the laboratory's tests
#   make scripts [REWRITE=1]      run scripted races and compare their traces line by line
#   make coverage [SEEDS=]        measure how much of src/core and src/wire the laboratory covers
#   make simulate SEEDS=1000000   simulate groups with random faults, one per seed
#   make replay FILE= [TRACE=1]   replay what servers recorded (raft_pg.record_events)
#   make mutants [MUTANT=]        put back old bugs of the algorithm and the servers: tests must find each
#   make fuzz [SECONDS=60]        feed random bytes to the decoders and to a core
#   make explore [SECONDS=600]    try every order of events, as deep as the time allows
#   make bench [CLIENTS= DURATION= ROUNDS=]        compare with quorum replication; also IDLE=30, MEMORY=10min, FAILOVER=20, READS=1, SNAPSHOT=1024, TRANSACTIONS=1

PG_CONFIG ?= pg_config

# Path of the sources from the build directory, which differs from them in a VPATH build.
here := $(patsubst %/,%,$(dir $(lastword $(MAKEFILE_LIST))))

MODULE_big = raft_pg
EXTENSION = raft_pg
DATA = raft_pg--1.0.sql
HEADERS_raft_pg = src/service/raft_pg_api.h
PGFILEDESC = "raft_pg - Raft consensus between PostgreSQL servers"

OBJS = \
	src/api/checksum.o src/api/cluster.o src/api/force.o src/api/identity.o src/api/join.o src/api/leave.o src/api/linearizable.o src/api/log.o src/api/members.o src/api/nodes.o src/api/on_leader.o src/api/propose.o src/api/quorum.o src/api/replicate.o \
	src/api/sessions.o src/api/skip.o src/api/snapshots.o src/api/start.o \
	src/api/state.o src/api/statement.o src/api/stats.o src/api/tables.o src/api/transfer.o src/api/verify.o src/api/wait.o \
	src/apply/applier.o src/apply/batch.o src/apply/command.o src/apply/kinds.o src/apply/machine.o src/apply/parts.o src/apply/request.o src/apply/scope.o src/apply/session.o src/apply/skip.o src/apply/transaction.o \
	src/changes/apply.o src/changes/capture.o src/changes/decode.o src/changes/defaults.o src/changes/encode.o src/changes/identity.o src/changes/layout.o src/changes/replicated.o src/changes/segments.o src/changes/sequences.o src/changes/steps.o src/changes/values.o \
	src/client/change.o src/client/outcome.o src/client/proposals.o src/client/propose.o src/client/queue.o src/client/read.o src/client/slots.o src/client/waiting.o \
	src/commit/commit.o src/commit/gate.o src/commit/hurry.o src/commit/local.o src/commit/parts.o src/commit/request.o \
	src/ddl/common.o src/ddl/dependencies.o src/ddl/grants.o src/ddl/instead.o src/ddl/repeat.o src/ddl/rows.o src/ddl/session.o src/ddl/statement.o \
	src/core/append.o src/core/convert.o src/core/election.o src/core/entries.o src/core/farewell.o src/core/forward.o src/core/health.o src/core/lease.o src/core/membership.o src/core/progress.o src/core/read.o \
	src/core/receive.o src/core/replication.o src/core/snapshot.o src/core/spare.o src/core/step.o src/core/trail.o src/core/transfer.o src/core/witness.o src/core/writes.o \
	src/group/applying.o src/group/blockers.o src/group/deposed.o src/group/group.o src/group/health.o src/group/launcher.o src/group/life.o src/group/lifecycle.o src/group/order.o src/group/pause.o src/group/process.o \
	src/group/published.o src/group/starts.o \
	src/guard.o src/host.o src/nap.o src/raft_pg.o src/reminder.o src/settings.o src/stop_point.o \
	src/log/base.o src/log/force.o src/log/identity.o src/log/page_map.o src/log/page_write.o src/log/pages.o src/log/reader.o src/log/recover.o src/log/ring.o \
	src/log/scan.o src/log/tableam.o src/log/writer.o \
	src/net/admission.o src/net/ask.o src/net/conninfo.o src/net/delivery.o src/net/dial.o src/net/environment.o src/net/inbox.o src/net/link.o src/net/login.o src/net/lookup.o src/net/peer.o \
	src/net/peer_log.o src/net/promises.o src/net/refusals.o src/net/shutdown.o src/net/stream.o src/net/stream_error.o \
	src/node/actions.o src/node/boot.o src/node/change.o src/node/copies.o src/node/flusher.o src/node/formation.o src/node/forward.o src/node/health.o src/node/held.o src/node/pace.o src/node/publish.o src/node/recorder.o \
	src/node/reads.o src/node/space.o src/node/transfer.o src/node/worker.o \
	src/service/callbacks.o src/service/herald.o src/service/read_only.o \
	src/snapshot/contents.o src/snapshot/copier.o src/snapshot/definitions.o src/snapshot/install.o src/snapshot/missing.o src/snapshot/position.o src/snapshot/privileges.o src/snapshot/progress.o \
	src/snapshot/ddl_lock.o src/snapshot/grants.o src/snapshot/remote.o src/snapshot/replaced.o src/snapshot/requests.o src/snapshot/serving.o src/snapshot/source.o src/snapshot/storage.o \
	src/tables/applied.o src/tables/configuration.o src/tables/defined.o src/tables/failures.o src/tables/installed.o src/tables/named.o src/tables/node.o src/tables/old_rows.o src/tables/own_rows.o src/tables/parts.o src/tables/peers.o \
	src/tables/requests.o src/tables/resets.o src/tables/skips.o src/tables/table.o \
	src/turn/turn.o \
	src/wire/change.o src/wire/config.o src/wire/digest.o src/wire/eventlog.o src/wire/frame.o src/wire/greeting.o src/wire/message.o src/wire/names.o src/wire/record.o

REGRESS = $(sort $(notdir $(basename $(wildcard $(here)/sql/*.sql))))
ISOLATION = $(sort $(notdir $(basename $(wildcard $(here)/test/specs/*.spec))))
ISOLATION_OPTS = --inputdir=$(here)/test --load-extension=raft_pg

# Treat PostgreSQL's headers as system headers, so that -Wall -Wextra only checks raft_pg.
PG_CPPFLAGS = -isystem $(includedir_server) -isystem $(libpq_srcdir) -I$(srcdir)/src
# Stop points, where tests can hold a process or make it fail (src/stop_point.h), and limits that
# are low enough for a test to reach.  Never use this for a real server.
ifdef STOP_POINTS
PG_CPPFLAGS += -DRAFT_STOP_POINTS -DRAFT_MAX_RUNS=16
# These tests are part of the library, because it does not export its functions.
OBJS += test/host/changes_test.o test/host/host_test.o test/host/inbox_test.o test/host/log_damage_test.o test/host/log_harness.o test/host/log_model.o \
	test/host/log_test.o test/host/peers_test.o test/host/proposals_test.o test/host/queue_test.o test/host/settle_test.o
endif

# Speaks one version of the protocol more than there is (src/wire/message.h): for tests of
# servers that are updated one at a time.
ifdef PROTOCOL_TRIAL
PG_CPPFLAGS += -DRAFT_PROTOCOL_TRIAL=1
endif

PG_CFLAGS = -std=gnu11 -pthread -fvisibility=hidden -Wall -Wextra -Wno-unused-parameter -Wno-declaration-after-statement
SHLIB_LINK_INTERNAL = $(libpq)
SHLIB_LINK = -pthread

# Bitcode, for inlining into JIT-compiled queries, would be useless here.
override with_llvm = no

# These goals work without PGXS and an installed server.  PGXS also defines "check", but only to say
# that it is not supported.
own_goals = help check check-long torture check-versions pg-suites demo ladder simulate mutants replay bench scripts coverage fuzz explore

ifneq (,$(filter-out $(own_goals),$(or $(MAKECMDGOALS),all)))

PGXS := $(shell $(PG_CONFIG) --pgxs)
ifeq (,$(wildcard $(PGXS)))
$(error $(PG_CONFIG) does not lead to PGXS: install postgresql-server-dev, or set PG_CONFIG)
endif

REGRESS_PREP = server-preloads
EXTRA_CLEAN = build

include $(PGXS)

# Debian's PGXS does not track header dependencies.
$(OBJS): $(wildcard $(srcdir)/src/*.h $(srcdir)/src/*/*.h $(srcdir)/test/host/*.h)

# Use absolute names, or make would find the source directories through VPATH.
object_directories := $(addprefix $(CURDIR)/,$(sort $(dir $(OBJS))))
$(OBJS): | $(object_directories)
$(object_directories):
	@mkdir -p $@

clean: clean-laboratory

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
	@PG_CONFIG='$(PG_CONFIG)' $(here)/test/run
endif

check-long:
	@PG_CONFIG='$(PG_CONFIG)' LONG=1 ONLY=servers TESTS='$(TESTS)' $(here)/test/run

torture:
	@PG_CONFIG='$(PG_CONFIG)' LONG=1 ONLY=servers TESTS='$(or $(TESTS),120 150 151)' JOBS=1 ROUNDS='$(ROUNDS)' MINUTES='$(MINUTES)' SEED='$(SEED)' $(here)/test/run

check-versions:
	@PG_SOURCES='$(PG_SOURCES)' PG_SUITE='$(PG_SUITE)' $(here)/test/versions

pg-suites:
	@PG_CONFIG='$(PG_CONFIG)' PG_SOURCE='$(PG_SOURCE)' SUITES='$(SUITES)' PARTS='$(PARTS)' $(here)/test/suites/run

# prints the list at the beginning of this file
help:
	@sed -n '/^#   make/s/^# //p; /^$$/q' '$(firstword $(MAKEFILE_LIST))'

demo:
	@PG_CONFIG='$(PG_CONFIG)' ACT='$(ACT)' $(here)/test/demo/run

bench:
	@PG_CONFIG='$(PG_CONFIG)' $(here)/test/bench/propose

# Mutants of the algorithm run in the laboratory, those of the host in servers.  A name may exist in
# both; the laboratory reports an unknown one.
mutant := $(if $(filter command,$(firstword $(origin MUTANT))),$(MUTANT))
mutants:
	@if ! grep -q '^$(mutant) ' $(here)/test/mutants || \
		grep -q 'MUTANT_$(mutant)\>' $(here)/src/core/mutants.h $(here)/test/sim/host_mutants.h; then \
		$(MAKE) --no-print-directory -C $(here)/test/sim $@; \
	fi
	@if [ -z '$(mutant)' ] || grep -q '^$(mutant) ' $(here)/test/mutants; then \
		PG_CONFIG='$(PG_CONFIG)' ONLY=mutants MUTANT='$(mutant)' $(here)/test/run; \
	fi

ladder simulate scripts coverage replay:
	@$(MAKE) --no-print-directory -C $(here)/test/sim $@

fuzz explore:
	@$(MAKE) --no-print-directory -C $(here)/test/$@ $@

clean-laboratory:
	$(MAKE) -C $(here)/test/sim clean

.PHONY: $(own_goals) server-preloads clean-laboratory
