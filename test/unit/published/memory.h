/*-------------------------------------------------------------------------
 *
 * memory.h
 *	  A model of shared memory with the weakest ordering that PostgreSQL's barriers
 *	  allow, and of processes that may be switched at every access.
 *
 *-------------------------------------------------------------------------
 */
#ifndef MEMORY_H
#define MEMORY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The words of shared memory that are copied; atomics are separate. */
#define MODEL_WORDS		64
extern uint64_t model_shared[MODEL_WORDS];

/* What is broken on purpose. */
typedef enum ModelFault
{
	FAULT_NONE,
	FAULT_WRITER_FIRST_BARRIER,
	FAULT_WRITER_SECOND_BARRIER,
	FAULT_READER_FIRST_BARRIER,
	FAULT_READER_SECOND_BARRIER,
	FAULT_READER_LOOKS_NOT,		/* a reader does not check whether its copy was overwritten */
	N_FAULTS
} ModelFault;

/* Resets the model, and seeds the random choices. */
extern void model_begin(uint64_t seed, ModelFault fault);

extern uint32_t model_draw(uint32_t below);

/* Sets the atomic that a reader checks after copying. */
extern void model_set_looked_at(const void *atomic);

/*
 * Creates a process that runs main(arg), and returns its number.  It sees everything that its
 * predecessor has done, as if a lock had been handed over; -1 = no predecessor.
 */
extern int	model_process(void (*main) (void *arg), void *arg, bool reader, int predecessor);

/* Runs one step of a process; returns false if it has ended. */
extern bool model_step(int process);

#endif							/* MEMORY_H */
