# Tests of src/server/group/double_buffer.c on its own, without a server.
#
#   make model      in a model of a machine with weak memory ordering, with random schedules
#   make threads    with threads at full speed, using the server's own atomics
#
# Each ends with "N passed, N failed".

CC ?= cc
PG_CONFIG ?= pg_config

OPTIONS :=
include $(dir $(lastword $(MAKEFILE_LIST)))../../options.mk

TOP := $(abspath $(dir $(firstword $(MAKEFILE_LIST)))/../../..)
HERE := $(TOP)/test/unit/published
OUT := $(TOP)/build/published

FLAGS := -std=gnu2x -O2 -g -Wall -Wextra -Wno-unused-parameter -Werror
PGPORT := $(firstword $(wildcard $(shell $(PG_CONFIG) --pkglibdir)/libpgport.a \
	$(shell $(PG_CONFIG) --libdir)/libpgport.a))
PUBLISHED := $(TOP)/src/server/group/double_buffer.c $(TOP)/src/server/group/double_buffer.h

model threads: %: $(OUT)/%_test
	@$<

$(OUT):
	@mkdir -p $@

$(OUT)/model_test: $(HERE)/model_test.c $(HERE)/memory.c $(HERE)/memory.h $(HERE)/model/postgres.h $(PUBLISHED) | $(OUT)
	@$(CC) $(FLAGS) -I$(HERE)/model -I$(HERE) -I$(TOP)/src -o $@ $(filter %.c,$^)

$(OUT)/threads_test: $(HERE)/threads_test.c $(PUBLISHED) | $(OUT)
	@$(CC) $(FLAGS) -pthread -isystem $(shell $(PG_CONFIG) --includedir-server) -I$(TOP)/src -o $@ $< $(PGPORT)

clean:
	rm -rf $(OUT)

.PHONY: model threads clean
