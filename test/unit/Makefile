# The unit tests that need no server.  Each target ends with "N passed, N failed".
#
#   make unit [TEST= SEEDS= SEED=]   core/, wire/ and order/, under ASan and UBSan
#   make unit FLAVOUR=fast           the same, optimized
#   make model threads               published/

OPTIONS := SEEDS SEED TEST FLAVOUR PROGRESS
include $(dir $(lastword $(MAKEFILE_LIST)))../options.mk

HERE := $(abspath $(dir $(firstword $(MAKEFILE_LIST))))
FLAVOUR ?= san
SEEDS ?= 20

unit:
	@$(MAKE) --no-print-directory -C $(HERE)/../sim ladder GROUP=unit \
		FLAVOUR=$(call quote,$(FLAVOUR)) SEEDS=$(call quote,$(SEEDS))

model threads:
	@$(MAKE) --no-print-directory -C $(HERE)/published $@

.PHONY: unit model threads
