# Exhaustive exploration of three nodes: every order of events, up to some depth.
#
#   make explore [SECONDS=600] [DEPTH=]     explores as deep as possible in ten minutes
#   make check                              half a minute: small depths, and some old bugs
#   make mutants                            the table in README.md: finds old bugs
#   make agree [SECONDS=60]                 tests the canonical forms
#
# Seconds are CPU time.  Other options: MUTANT=VOTE_TWICE WRITES=instant CHECK=outcome NETWORK=once
# COVERING=off CRASHES= TIMEOUTS= COMMANDS= DROPS= DUPLICATES= TRANSFERS= CHANGES= READS= BATCH=
# INFLIGHT= START=starts/name (starts after a script) REPLAY=file (replays a path that was printed
# before).  README.md explains them.

CC ?= cc

OPTIONS := SECONDS MEGABYTES COMMANDS CRASHES TIMEOUTS DROPS DUPLICATES TRANSFERS CHANGES READS BATCH INFLIGHT WRITES CHECK MUTANT NETWORK \
	COVERING START REPLAY DEPTH SEED
include $(dir $(lastword $(MAKEFILE_LIST)))../options.mk

SECONDS ?= 600
MEGABYTES ?= 3000

TOP := $(abspath $(dir $(firstword $(MAKEFILE_LIST)))/../..)
HERE := $(TOP)/test/explore
OUT := $(TOP)/build/explore

SOURCES := $(notdir $(wildcard $(HERE)/*.c))
CORE := $(notdir $(wildcard $(TOP)/src/raft/core/*.c))
OBJECTS := $(addprefix $(OUT)/explore_,$(SOURCES:.c=.o))
CORE_OBJECTS := $(addprefix $(OUT)/core_,$(CORE:.c=.o)) \
	$(addprefix $(OUT)/wire_,message.o names.o)

# small cores: three members, and only as much room as they need at these depths
LIMITS := -DRAFT_MAX_MEMBERS=3 -DRAFT_MAX_HELD=16 -DRAFT_MAX_PENDING=7 \
	-DRAFT_MAX_RUNS=8 -DRAFT_MAX_INFLIGHT=2 -DRAFT_FORWARD_WINDOW=64
FLAGS := -std=c2x -O2 -g -Wall -Wextra -Werror -I$(TOP)/src $(LIMITS) $(SANITIZE) $(MORE_FLAGS)

EXPLORE := $(OUT)/explore

all: $(EXPLORE)

# An old bug has a program of its own.  The explorer refuses a MUTANT that names no patch.
include $(TOP)/test/mutants/core.mk
PROGRAM := $(if $(PATCH),$(OUT)/mutants/$(MUTANT),$(EXPLORE))
mutant = $(if $(PATCH),patched=$(MUTANT),$(if $(MUTANT),$(call arguments,MUTANT)))
SOUGHT := $(addprefix $(OUT)/mutants/,$(shell awk '$$1 == "find_mutant" {print $$2}' $(HERE)/mutants))

$(EXPLORE): $(OBJECTS) $(CORE_OBJECTS)
	@$(CC) $(FLAGS) -o $@ $^

$(OUT)/explore_%.o: $(HERE)/%.c | $(OUT)
	@$(CC) $(FLAGS) -MMD -MP -MT $@ -c -o $@ $<

$(OUT)/core_%.o: $(TOP)/src/raft/core/%.c | $(OUT)
	@$(CC) $(FLAGS) -MMD -MP -MT $@ -c -o $@ $<

$(OUT)/wire_%.o: $(TOP)/src/raft/wire/%.c | $(OUT)
	@$(CC) $(FLAGS) -MMD -MP -MT $@ -c -o $@ $<

$(OUT):
	@mkdir -p $@

explore: $(PROGRAM)
	@$(PROGRAM) $(mutant) $(call arguments,$(filter-out MUTANT,$(OPTIONS)))

agree: $(PROGRAM)
	@$(PROGRAM) $(mutant) $(call quote,agree=$(SECONDS)) \
		$(call arguments,$(filter-out SECONDS MUTANT,$(OPTIONS)))

check: $(EXPLORE) $(SOUGHT)
	$(call takes)
	@$(HERE)/check $(EXPLORE)

mutants: $(SOUGHT)
	$(call takes)
	@$(HERE)/mutants $(EXPLORE) all

clean:
	rm -rf $(OUT)

.PHONY: all explore agree check mutants clean

-include $(OBJECTS:.o=.d) $(CORE_OBJECTS:.o=.d)
