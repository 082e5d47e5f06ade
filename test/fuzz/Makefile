# Passes arbitrary bytes to the decoders and to a core, under ASan and UBSan.
#
#   make replay                 runs the corpus without a fuzzer; ends with "N passed, N failed"
#   make fuzz [SECONDS=60]      starts libFuzzer with the corpus; fails if clang or its
#                               fuzzer is missing
#   make minimise               makes a new, small corpus from all inputs, old and new
#   make replay FILES=...       runs single inputs, for example a finding

CC ?= cc
CLANG ?= clang
PG_CONFIG ?= pg_config

OPTIONS := SECONDS FILES
include $(dir $(lastword $(MAKEFILE_LIST)))../options.mk

SECONDS ?= 60

TOP := $(abspath $(dir $(firstword $(MAKEFILE_LIST)))/../..)
HERE := $(TOP)/test/fuzz
OUT := $(TOP)/build/fuzz
FOUND := $(OUT)/found

CORE := $(wildcard $(TOP)/src/raft/core/*.c $(TOP)/src/raft/wire/*.c)
SHARED := $(addprefix $(HERE)/,targets.c decoders.c core.c) $(TOP)/test/sim/crc.c $(CORE)
HEADERS := $(HERE)/fuzz.h $(TOP)/test/sim/batch.h $(TOP)/test/sim/messages.h \
	$(wildcard $(TOP)/src/raft/core/*.h $(TOP)/src/raft/wire/*.h)
FILES ?= $(wildcard $(HERE)/corpus/*)

# small bounds, so that a short input can reach them
LIMITS := -DRAFT_MAX_MEMBERS=6 -DRAFT_MAX_HELD=4 -DRAFT_MAX_PENDING=4 -DRAFT_MAX_RUNS=6 -DRAFT_MAX_INFLIGHT=3 \
	-DRAFT_FORWARD_WINDOW=64
FLAGS := -std=c2x -O1 -g -fno-omit-frame-pointer -Wall -Wextra -Werror $(LIMITS) $(MORE_FLAGS) \
	-I$(TOP)/src 	-isystem $(shell $(PG_CONFIG) --includedir-server) -isystem $(shell $(PG_CONFIG) --includedir)
SANITIZE := -fsanitize=address,undefined -fno-sanitize-recover=all
PGPORT := $(firstword $(wildcard $(shell $(PG_CONFIG) --pkglibdir)/libpgport.a \
	$(shell $(PG_CONFIG) --libdir)/libpgport.a))

all: $(OUT)/replay

$(OUT) $(FOUND):
	@mkdir -p $@

# link to a temporary name, because another make may be running the program
$(OUT)/replay: $(HERE)/replay.c $(SHARED) $(HEADERS) | $(OUT)
	@$(CC) $(FLAGS) $(SANITIZE) -o $@.$$$$ $(filter %.c,$^) $(PGPORT) && mv $@.$$$$ $@

$(OUT)/fuzzer: $(HERE)/libfuzzer.c $(SHARED) $(HEADERS) | $(OUT)
	@$(CLANG) $(FLAGS) $(SANITIZE) -fsanitize=fuzzer -o $@ $(filter %.c,$^) $(PGPORT)

replay: $(OUT)/replay
	$(call takes,FILES)
	@$(OUT)/replay $(FILES)

# succeeds if the compiler has the fuzzer's runtime
have_fuzzer = echo 'int LLVMFuzzerTestOneInput(void); int LLVMFuzzerTestOneInput(void) { return 0; }' | \
	$(CLANG) -x c -fsanitize=fuzzer,address,undefined -o /dev/null - 2>/dev/null

fuzz: | $(FOUND)
	$(call takes,SECONDS)
	@$(have_fuzzer) || { echo "fuzz: $(CLANG) has no libFuzzer here: nothing is fuzzed (\"make -C test/fuzz replay\" needs none)" >&2; exit 1; }
	@$(MAKE) --no-print-directory -f $(HERE)/Makefile $(OUT)/fuzzer
	@$(HERE)/run $(OUT)/fuzzer $(call quote,$(SECONDS)) $(FOUND) $(HERE)/corpus

# keep the shortest inputs that together reach every edge reached so far, and all named ones
minimise: $(OUT)/fuzzer
	@rm -rf $(OUT)/merged && mkdir -p $(OUT)/merged
	@$(OUT)/fuzzer -merge=1 -use_counters=0 -max_len=400 $(OUT)/merged $(HERE)/corpus $(FOUND) 2>&1 | tail -n 1
	@find $(HERE)/corpus -regex ".*/[0-9a-f]*" -delete && cp $(OUT)/merged/* $(HERE)/corpus/
	@ls $(HERE)/corpus | wc -l && du -bs $(HERE)/corpus

clean:
	rm -rf $(OUT)

.PHONY: all replay fuzz minimise clean
