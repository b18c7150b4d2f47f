// Wasmtime's C API calls C functions for the system calls of a program. This file turns these calls into return values, so that C
// never calls Go: execution_run returns when the program makes a system call. This works because a program has its own stack
// (Wasmtime's async support).
#include <stdbool.h>
#include <stdint.h>
#include <wasm.h>
#include <wasmtime.h>

enum { MOST_PARAMETERS = 16 };

// A system call that programs can import.
typedef struct {
  uint32_t number;
  wasmtime_valkind_t result; // undefined if there is no result
} host_function;

// One run of a program, from its start to its end.
typedef struct {
  wasmtime_store_t *store;
  wasmtime_context_t *context;
  wasmtime_instance_t instance;
  wasmtime_memory_t memory;
  wasmtime_func_t start;
  wasmtime_call_future_t *future; // the running call
  wasm_trap_t *trap;
  wasmtime_error_t *error;

  // The system call that the program is waiting for.
  bool waits;
  uint32_t number;
  wasmtime_val_t *result; // NULL if there is no result
  wasmtime_valkind_t result_kind;
  uint64_t stack[MOST_PARAMETERS]; // arguments; the result comes in stack[0]
  uint8_t *memory_data;
  size_t memory_size;
} execution;

void use_huge_pages(wasm_config_t *config);
wasm_engine_t *new_engine(void);
wasmtime_error_t *define(wasmtime_linker_t *linker, const char *module, const char *name, const char *params, const char *results, uint32_t number);

// execution_begin creates an instance of the program. If it fails, it returns false and sets l->trap or l->error. execution_end frees the
// instance at any time.
bool execution_begin(execution *l, wasm_engine_t *engine, const wasmtime_linker_t *linker, const wasmtime_module_t *module, int64_t memory_limit);
void execution_end(execution *l);

// execution_run runs the program until its next system call and returns true. If the program has ended, it returns false, and sets l->trap or
// l->error if it has failed.
bool execution_run(execution *l);
