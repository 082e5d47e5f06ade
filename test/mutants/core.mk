# core.mk
#     Builds a program with one patch of core/ applied, as $(OUT)/mutants/NAME.  The including
#     Makefile sets TOP, OUT, FLAGS, LIBS, its own OBJECTS, and the CORE_OBJECTS under test.

PATCHES := $(TOP)/test/mutants/core

# the patch that MUTANT names; empty if it names none
PATCH := $(if $(MUTANT),$(wildcard $(PATCHES)/$(MUTANT).patch))

# The linker takes from an archive only what is missing, so patched objects replace their originals.
$(OUT)/core.a: $(CORE_OBJECTS)
	@rm -f $@ && $(AR) rcs $@ $^

# Speed matters for so many programs.  Only sanitizers need debug information, for their reports.
MUTANT_FLAGS := $(FLAGS) $(if $(findstring -fsanitize,$(FLAGS)),,-O1 -g0 -Wl,-S)

$(OUT)/mutants/%: $(PATCHES)/%.patch $(OBJECTS) $(OUT)/core.a
	@$(TOP)/test/mutants/build $< $@ '$(CC) $(MUTANT_FLAGS)' $(OBJECTS) $(OUT)/core.a $(LIBS)
