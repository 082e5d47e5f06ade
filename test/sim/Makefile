# The simulator: Raft's core on a simulated network, in virtual time.
#
#   make ladder SEEDS=1000              every test with that many seeds
#   make ladder TEST=backup SEED=17 TRACE=1
#   make simulate SEEDS=1000000 [JOBS=2 FIRST=1]   every class of faults, very many seeds
#   make ladder MUTANT=TRUNCATE_NEVER   with an old bug put back: must fail
#   make ladder TEST= SEED= SHRINK=1    reduces what fails, keeps it as a plan
#   make ladder PLAN=file TRACE=1       runs a plan
#   make ladder TEST= SEED= SVG=file    draws a run; FROM= and TO= in milliseconds
#   make scripts [TEST= REWRITE=1]      the scripted races; REWRITE for review by diff
#   make coverage                       lines and branches of core and wire that they reach
#   make linearize FILE='files' [TRACE=1]   checks what clients of servers recorded
#   make mutants [MUTANT=]              puts each old bug back and finds it
#   make example                        compiles and runs example.c
#   make targets                        what these targets refuse, and say when they take long
#   make check                          all tests with few seeds under the sanitizers,
#                                       the ladder with more, the mutants
#
# FLAVOUR=san builds with sanitizers, FLAVOUR=fast with -O2, FLAVOUR=small with small bounds,
# FLAVOUR=trial with two versions of the protocol.  MORE_FLAGS adds options of the compiler.

PG_CONFIG ?= pg_config
CC ?= cc

OPTIONS := SEEDS TEST GROUP SEED TRACE MUTANT SHRINK PLAN SVG FROM TO REWRITE JOBS FIRST FLAVOUR FILE PROGRESS
include $(dir $(lastword $(MAKEFILE_LIST)))../options.mk

SEEDS ?= 200
GROUP ?= ladder
JOBS ?= 1
FLAVOUR ?= fast

# relative to this folder
TOP := $(abspath $(dir $(firstword $(MAKEFILE_LIST)))/../..)
HERE := $(TOP)/test/sim
OUT := $(TOP)/build/sim/$(FLAVOUR)

SOURCES := $(filter-out example.c,$(notdir $(wildcard $(HERE)/*.c)))
ORDER := $(notdir $(wildcard $(HERE)/order/*.c))
# The unit tests share the runner and the objects under test, so coverage and mutants see both.
UNIT := $(patsubst $(TOP)/test/unit/%.c,$(OUT)/unit/%.o,$(wildcard $(TOP)/test/unit/core/*.c \
	$(TOP)/test/unit/wire/*.c $(TOP)/test/unit/order/*.c))
CORE := $(notdir $(wildcard $(TOP)/src/raft/core/*.c))
WIRE := $(notdir $(wildcard $(TOP)/src/raft/wire/*.c))
OBJECTS := $(addprefix $(OUT)/sim_,$(SOURCES:.c=.o)) $(addprefix $(OUT)/order_,$(ORDER:.c=.o)) $(UNIT)
RULES := $(OUT)/order_order.o $(OUT)/order_twophase_order.o $(OUT)/order_throttle.o
CORE_OBJECTS := $(addprefix $(OUT)/core_,$(CORE:.c=.o)) $(addprefix $(OUT)/wire_,$(WIRE:.c=.o)) \
	$(RULES)

WARNINGS := -std=c2x -Wall -Wextra -Werror -I$(TOP)/src
FLAGS_fast := -O2 -g
# bounds so small that every run meets them
FLAGS_small := -O2 -g -DRAFT_MAX_PENDING=2 -DRAFT_MAX_HELD=2 -DRAFT_MAX_RUNS=8
# a second version of the protocol, which some links speak
FLAGS_trial := -O2 -g -DRAFT_PROTOCOL_TRIAL=1
FLAGS_san := -O1 -g -fno-omit-frame-pointer -fsanitize=address,undefined -fno-sanitize-recover=all
FLAGS_cov := -O0 -g --coverage
$(if $(filter $(FLAVOUR),fast san small trial cov),,$(error no FLAVOUR is called "$(FLAVOUR)"; there are fast, san, small, trial, cov))
FLAGS := $(WARNINGS) $(FLAGS_$(FLAVOUR)) $(MORE_FLAGS) -include $(HERE)/drawn_limits.h

PG_INCLUDE := $(shell $(PG_CONFIG) --includedir-server)
PG_CLIENT_INCLUDE := $(shell $(PG_CONFIG) --includedir)
PGPORT := $(firstword $(wildcard $(shell $(PG_CONFIG) --pkglibdir)/libpgport.a \
	$(shell $(PG_CONFIG) --libdir)/libpgport.a))

SIM := $(OUT)/sim
SCRIPTS := $(HERE)/scripts

all: $(SIM)

# A mutant is a patch, and then has a program of its own, or a switch of the simulator's host.
LIBS := $(PGPORT) -lm
include $(TOP)/test/mutants/core.mk
PROGRAM := $(if $(PATCH),$(OUT)/mutants/$(MUTANT),$(SIM))
mutant = $(if $(PATCH),patch=$(PATCH),$(call arguments,MUTANT))

$(SIM): $(OBJECTS) $(CORE_OBJECTS)
	@$(CC) $(FLAGS) -o $@ $^ $(LIBS)

$(OUT)/sim_crc.o: $(HERE)/crc.c | $(OUT)
	@$(CC) $(FLAGS) -MMD -MP -MT $@ -isystem $(PG_INCLUDE) -isystem $(PG_CLIENT_INCLUDE) -c -o $@ $<

$(OUT)/sim_%.o: $(HERE)/%.c | $(OUT)
	@$(CC) $(FLAGS) -MMD -MP -MT $@ -c -o $@ $<

$(OUT)/order_%.o: $(HERE)/order/%.c | $(OUT)
	@$(CC) $(FLAGS) -MMD -MP -MT $@ -c -o $@ $<

$(RULES): $(OUT)/order_%.o: $(TOP)/src/replication/order/%.c | $(OUT)
	@$(CC) $(FLAGS) -MMD -MP -MT $@ -c -o $@ $<

# Optimizing these would take longer than running them.
$(OUT)/unit/%.o: $(TOP)/test/unit/%.c
	@mkdir -p $(@D)
	@$(CC) $(FLAGS) -O0 -MMD -MP -MT $@ -c -o $@ $<

$(OUT)/core_%.o: $(TOP)/src/raft/core/%.c | $(OUT)
	@$(CC) $(FLAGS) -MMD -MP -MT $@ -c -o $@ $<

$(OUT)/wire_%.o: $(TOP)/src/raft/wire/%.c | $(OUT)
	@$(CC) $(FLAGS) -MMD -MP -MT $@ -c -o $@ $<

$(OUT):
	@mkdir -p $@

# files are named from where make was called, not from here
called_from = $(if $(1),$(if $(filter /%,$(1)),$(1),$(PWD)/$(1)))
path = $(if $(filter-out undefined,$(origin $(1))),$(call quote,$(2)=$(call called_from,$($(1)))))
folder_for_plans = $(if $(SHRINK),$(if $(filter 0 1,$(SHRINK)),,$(error SHRINK is 0 or 1))shrink=$(if $(filter 1,$(SHRINK)),$(OUT)))

# an unexpected exit status of the simulator is make's
ladder: $(PROGRAM)
	$(call takes,SEEDS TEST GROUP SEED TRACE MUTANT SHRINK PLAN SVG FROM TO FLAVOUR PROGRESS)
	@$(PROGRAM) scripts=$(SCRIPTS) $(call arguments,GROUP TEST SEEDS SEED TRACE FROM TO PROGRESS) \
		$(mutant) $(folder_for_plans) $(call path,PLAN,plan) $(call path,SVG,svg)

simulate: $(PROGRAM)
	$(call takes,SEEDS FIRST JOBS MUTANT SHRINK FLAVOUR PROGRESS)
	@$(PROGRAM) test=simulate $(call arguments,SEEDS FIRST JOBS PROGRESS) \
		$(mutant) $(folder_for_plans)

linearize: $(SIM)
	$(call takes,FILE TRACE FLAVOUR)
	$(if $(FILE),,$(error no histories: make linearize FILE='files'))
	@$(SIM) $(call arguments,TRACE) $(foreach file,$(FILE),history=$(call called_from,$(file)))

scripts: $(SIM)
	$(call takes,TEST TRACE REWRITE FLAVOUR)
	@$(SIM) scripts=$(SCRIPTS) group=script seeds=1 $(call arguments,TEST TRACE REWRITE)

# which lines and branches of the core all tests together reach
coverage:
	$(call takes,SEEDS)
	@mkdir -p $(TOP)/build/sim
	@rm -f $(TOP)/build/sim/cov/*.gcda
	@$(MAKE) --no-print-directory -f $(HERE)/Makefile ladder FLAVOUR=cov GROUP=all SEEDS=$(SEEDS) \
		> $(TOP)/build/sim/cov.out || { cat $(TOP)/build/sim/cov.out; exit 1; }
	@tail -n 1 $(TOP)/build/sim/cov.out
	@perl $(HERE)/coverage.pl $(TOP)/build/sim/cov $(TOP)/src/raft/core $(TOP)/src/raft/wire $(TOP)/src/replication/order

patched: $(patsubst $(PATCHES)/%.patch,$(OUT)/mutants/%,$(wildcard $(PATCHES)/*.patch))
	@:

mutants: $(PROGRAM)
	$(call takes,MUTANT FLAVOUR PROGRESS)
ifeq (,$(MUTANT))
	@$(MAKE) --no-print-directory -f $(HERE)/Makefile -j$$(nproc) patched
	@$(TOP)/test/mutants/find $(SIM) scripts=$(SCRIPTS) $(call arguments,PROGRESS)
else
	@$(PROGRAM) scripts=$(SCRIPTS) mutants=1 $(mutant) $(call arguments,PROGRESS)
endif

targets: $(SIM)
	@$(HERE)/targets $(TOP)

# the core alone, in the smallest host
example: | $(OUT)
	$(call takes)
	@$(CC) $(WARNINGS) $(FLAGS_san) $(MORE_FLAGS) -I$(TOP)/src/raft/core -o $(OUT)/example $(HERE)/example.c \
		$(wildcard $(TOP)/src/raft/core/*.c)
	@ASAN_OPTIONS=detect_leaks=0 $(OUT)/example > $(OUT)/example.out
	@diff $(HERE)/example.expected $(OUT)/example.out
	@echo "1 passed, 0 failed"

check:
	$(call takes,SEEDS)
	@$(MAKE) --no-print-directory -f $(HERE)/Makefile example
	@$(MAKE) --no-print-directory -f $(HERE)/Makefile ladder FLAVOUR=san GROUP=all SEEDS=20
	@$(MAKE) --no-print-directory -f $(HERE)/Makefile ladder FLAVOUR=small GROUP=unit SEEDS=5
	@$(MAKE) --no-print-directory -f $(HERE)/Makefile ladder FLAVOUR=small GROUP=self SEEDS=5
	@$(MAKE) --no-print-directory -f $(HERE)/Makefile ladder FLAVOUR=small GROUP=lesson SEEDS=5
	@$(MAKE) --no-print-directory -f $(HERE)/Makefile ladder FLAVOUR=trial GROUP=all SEEDS=20
	@$(MAKE) --no-print-directory -f $(HERE)/Makefile ladder FLAVOUR=fast SEEDS=$(SEEDS)
	@$(MAKE) --no-print-directory -f $(HERE)/Makefile simulate FLAVOUR=fast SEEDS=$$(($(SEEDS) * 10))
	@$(MAKE) --no-print-directory -f $(HERE)/Makefile mutants FLAVOUR=fast

clean:
	rm -rf $(TOP)/build/sim

.PHONY: all example ladder linearize simulate scripts coverage patched mutants targets check clean

-include $(OBJECTS:.o=.d) $(CORE_OBJECTS:.o=.d)
