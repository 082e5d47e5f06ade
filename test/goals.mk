# The goals for tests, benchmarks, packages and tools.  They work without PGXS and without an
# installed server.  The Makefile includes this file, and "make help" prints this list:
#
#   make help                     print this list
#   make demo [KEEP=1]            show a group of three servers on this machine; ACT=adopt,
#                                 commit, failover, replace or lost: one part of the story
#   make check-quick              run a few tests of each folder of src, in about a minute
#   make check                    run the tests; writes only to a temporary directory
#   make check EXTRA=1            also run the expensive ones: all but the long runs
#   make check SUBJECT=commit     run the tests of one subject, in about a minute; SUBJECT=list
#                                 prints the subjects
#   make unit [TEST=]             run the unit tests of the core, the codecs and the commit order
#   make check-long [TESTS=]      run the long forms of tests that walk through crashes, failures
#                                 and random steps
#   make torture [ROUNDS=50 MINUTES=30 SEED= FEATURES= JOBS=1]
#                                 faults of all kinds under load: nothing is lost, and what clients
#                                 see is consistent
#   make soak [MINUTES=60]        a mixed load with changes of leader: memory, file descriptors and
#                                 raft_pg's tables stay level
#   make differential [TRANSACTIONS=10000 SEED= WITHOUT= SCRIPT= DENSE= FEATURES= JOBS=1]
#                                 random transactions do on a group what they do on a plain server
#   make check-versions [PG_VERSIONS='15 16 17 18 19' PG_SOURCES='/tree ..' ASSERTIONS=no]
#                                 make check EXTRA=1 and pg_upgrade on servers built from source
#   make check-systems [SYSTEMS='bookworm trixie testing' USERS= COMMANDS= MIRROR=]
#                                 run README's commands in minimal systems, as root and as an
#                                 ordinary user; needs root
#   make pg-suites [PG_SOURCE=/tree]
#                                 run PostgreSQL's own tests on three servers whose leader changes
#                                 after each, and compare all tables and catalogs
#   make apps [APP=django]        run real applications through a failover; installs their packages
#   make [install] [PG_CONFIG=]   build and install, as with any PGXS extension
#   make deb                      build packages for Debian in build/, and check them with lintian
#   make check-deb                install them in a private view of this machine, and adopt a
#                                 database as the manual says; needs root
#   make rpm                      build RPMs in build/, and check them with rpmlint
#   make check-arm                cross-compile for ARM; run the simulator and a mixed group under QEMU
#   make site                     build the manual as a site with a search, in build/site
#   make check-site               test its links, code and search in Chromium
#   make check-containers [PARTS='image compose kubernetes']
#                                 follow the manual's pages on containers while clients write and
#                                 servers fail; needs Docker, and a cluster that has no other use
#   make dist                     put the last commit into an archive for PGXN, in build/
#   make indent PG_SOURCE=/tree   lay out the C files with the pgindent of that source tree
#   make installcheck             run the SQL tests in a running server that preloads raft_pg
#   make ladder [SEEDS=] [TEST= SEED= TRACE=1]
#                                 run the simulator's tests
#   make scripts [REWRITE=1]      run scripted races and compare their traces line by line
#   make coverage [PARTS='simulator suite fuzzer']
#                                 measure which lines of src these tests execute
#   make simulate SEEDS=1000000   simulate groups with random faults, one per seed
#   make mutants [MUTANT=]        put back old bugs of the algorithm and the servers: tests must
#                                 find each
#   make random-mutants [MUTANT= MINUTES=10 SEED= JOBS=1]
#                                 count how many bugs that people have found the torture and the
#                                 fuzzer find alone
#   make fuzz [SECONDS=60]        feed random bytes to the decoders and to a core
#   make explore [SECONDS=600]    try every order of events: searches of all kinds to small depths,
#                                 then one as deep as the time allows
#   make bench [CLIENTS= DURATION= ROUNDS=]
#                                 compare with quorum replication; also IDLE=30, MEMORY=10min,
#                                 FAILOVER=20, READS=1, SNAPSHOT=1024, TRANSACTIONS=1, BULK=1,
#                                 OUTAGE=1, BUSY=1, CEILINGS=1, GROWTH=1, DELAYS=1, CHART=file.svg
#   make bench AGAINST=commit     compare the speed of the working tree with that of a commit

own_goals = help check check-quick \
	check-long torture soak differential check-versions pg-suites apps deb rpm check-arm site check-site \
	check-deb check-systems check-containers dist indent demo unit ladder simulate mutants random-mutants bench scripts coverage fuzz explore

# PGXS also defines "check", but only to say that it is not supported.
ifneq (,$(filter check,$(MAKECMDGOALS)))
check:
	@PG_CONFIG='$(PG_CONFIG)' SUBJECT='$(SUBJECT)' $(here)/test/run
endif

check-quick:
	@PG_CONFIG='$(PG_CONFIG)' ONLY='lint sql servers' TESTS="$$(grep '^[0-9]' $(here)/test/t/quick)" $(here)/test/run

check-long:
	@PG_CONFIG='$(PG_CONFIG)' LONG=1 ONLY=servers SUBJECT='$(SUBJECT)' TESTS='$(TESTS)' $(here)/test/run

torture:
	@PG_CONFIG='$(PG_CONFIG)' LONG=1 ONLY=servers TESTS='$(or $(TESTS),_stress_)' JOBS='$(or $(JOBS),1)' ROUNDS='$(ROUNDS)' MINUTES='$(MINUTES)' SEED='$(SEED)' $(here)/test/run

soak:
	@PG_CONFIG='$(PG_CONFIG)' LONG=1 ONLY=servers TESTS=_soak MINUTES='$(or $(MINUTES),60)' $(here)/test/run

differential:
	@PG_CONFIG='$(PG_CONFIG)' ONLY=differential JOBS='$(or $(JOBS),1)' TRANSACTIONS='$(TRANSACTIONS)' SEED='$(SEED)' WITHOUT='$(WITHOUT)' SCRIPT='$(SCRIPT)' DENSE='$(DENSE)' FEATURES='$(FEATURES)' $(here)/test/run

check-versions:
	@$(here)/test/versions

check-systems:
	@$(here)/test/systems

pg-suites:
	@PG_CONFIG='$(PG_CONFIG)' PG_SOURCE='$(PG_SOURCE)' SUITES='$(SUITES)' PARTS='$(PARTS)' PARALLEL='$(PARALLEL)' $(here)/test/suites/run

apps:
	@PG_CONFIG='$(PG_CONFIG)' APP='$(APP)' $(here)/test/apps/run

deb:
	@$(here)/test/debian/build

check-deb: deb
	@$(here)/test/debian/run

rpm:
	@PG_CONFIG='$(PG_CONFIG)' $(here)/rpm/build

check-arm:
	@$(here)/tools/arm

site:
	@$(here)/tools/site/run

check-site:
	@$(here)/tools/site/run check

check-containers:
	@$(here)/test/containers

dist: archive = raft_pg-$(shell sed -n 's/^    "version": "\(.*\)",$$/\1/p' $(here)/META.json)
dist:
	@mkdir -p build
	git -C $(here) archive --prefix=$(archive)/ --output=$(CURDIR)/build/$(archive).zip HEAD

# prints the list at the beginning of this file
help:
	@sed -n '/^#   /s/^# //p; /^$$/q' '$(here)/test/goals.mk'

indent:
	@PG_CONFIG='$(PG_CONFIG)' PG_SOURCE='$(PG_SOURCE)' CHECK='$(CHECK)' $(here)/tools/indent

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

random-mutants:
	@PG_CONFIG='$(PG_CONFIG)' ONLY=random JOBS='$(or $(JOBS),1)' MUTANT='$(mutant)' MINUTES='$(MINUTES)' SEED='$(SEED)' $(here)/test/run

coverage:
	@PG_CONFIG='$(PG_CONFIG)' $(here)/test/coverage/run

ladder simulate scripts:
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

.PHONY: $(own_goals) clean-simulator
