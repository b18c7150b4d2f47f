// The memory of a program. Wasmtime's own grows in small pages, and their page faults take a tenth of a run. This one grows in huge
// pages, where the kernel has them.
#include <stdlib.h>
#include <sys/mman.h>

#include "glue.h"

enum { HUGE_PAGE = 2 << 20 };

typedef struct {
  uint8_t *mapping; // all addresses that compiled code can reach
  size_t mapping_size;
  uint8_t *data; // the first huge page in it
  size_t size, capacity;
} program_memory;

static size_t whole_pages(size_t size) { return (size + HUGE_PAGE - 1) / HUGE_PAGE * HUGE_PAGE; }

static uint8_t *memory_get(void *env, size_t *size, size_t *capacity) {
  const program_memory *m = env;
  *size = m->size;
  *capacity = m->capacity;
  return m->data;
}

static wasmtime_error_t *memory_grow(void *env, size_t size) {
  program_memory *m = env;
  if (size > m->capacity)
    return wasmtime_error_new("the memory of the program cannot grow any more");
  if (whole_pages(size) > whole_pages(m->size) && mprotect(m->data, whole_pages(size), PROT_READ | PROT_WRITE) != 0)
    return wasmtime_error_new("no memory for the program");
  m->size = size;
  return NULL;
}

static void memory_free(void *env) {
  program_memory *m = env;
  munmap(m->mapping, m->mapping_size);
  free(m);
}

static wasmtime_error_t *memory_new(void *env, const wasm_memorytype_t *type, size_t minimum, size_t maximum, size_t reserved,
                                    size_t guard, wasmtime_linear_memory_t *result) {
  (void)env, (void)type, (void)maximum;
  const size_t mapping_size = HUGE_PAGE + whole_pages(reserved) + guard;
  uint8_t *mapping = mmap(NULL, mapping_size, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  if (mapping == MAP_FAILED)
    return wasmtime_error_new("no addresses for the memory of the program");
  program_memory *m = malloc(sizeof *m);
  *m = (program_memory){mapping, mapping_size, (uint8_t *)whole_pages((size_t)mapping), 0, reserved};
#ifdef MADV_HUGEPAGE
  madvise(m->data, reserved, MADV_HUGEPAGE); // only advice
#endif
  wasmtime_error_t *error = memory_grow(m, minimum);
  if (error)
    memory_free(m);
  else
    *result = (wasmtime_linear_memory_t){m, memory_get, memory_grow, memory_free};
  return error;
}

void use_huge_pages(wasm_config_t *config) {
  wasmtime_memory_creator_t creator = {.new_memory = memory_new};
  wasmtime_config_host_memory_creator_set(config, &creator);
  wasmtime_config_memory_init_cow_set(config, false); // it needs Wasmtime's own memory
}
