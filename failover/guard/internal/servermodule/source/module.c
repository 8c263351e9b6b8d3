/* Installation, and what the wrappers share. */
#define _GNU_SOURCE
#include <link.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "module.h"

/* No class whose methods are wrapped has a longer vtable. */
#define MAX_SLOTS 64

void **find_slot(void **vtable, void *method)
{
	for (int i = 0; vtable && method && i < MAX_SLOTS; i++)
		if (vtable[i] == method)
			return &vtable[i];
	return NULL;
}

struct range {
	uintptr_t start, end;
};

/* The first object is the server itself. */
static int read_relro(struct dl_phdr_info *object, size_t size, void *result)
{
	for (int i = 0; i < object->dlpi_phnum; i++)
		if (object->dlpi_phdr[i].p_type == PT_GNU_RELRO) {
			uintptr_t start = object->dlpi_addr + object->dlpi_phdr[i].p_vaddr;
			*(struct range *)result = (struct range){start, start + object->dlpi_phdr[i].p_memsz};
		}
	return 1;
}

bool replace_slot(void **slot, void *wrapper)
{
	struct range relro = {0, 0};
	uintptr_t address = (uintptr_t)slot, page_size = (uintptr_t)getpagesize(), page = address & ~(page_size - 1);

	dl_iterate_phdr(read_relro, &relro);
	if (address < relro.start || address >= relro.end || mprotect((void *)page, page_size, PROT_READ | PROT_WRITE) != 0)
		return false;
	__atomic_store_n(slot, wrapper, __ATOMIC_RELEASE);
	/* The loader leaves a last partial page writable, because it also holds variables. */
	if (page + page_size <= relro.end)
		mprotect((void *)page, page_size, PROT_READ);
	return true;
}

void report(const char *event, const char *detail)
{
	char line[512];
	int length = snprintf(line, sizeof line, "tripod-module: %s %.400s\n", event, detail);

	for (int i = 0; i < length - 1; i++)
		if ((unsigned char)line[i] < ' ')
			line[i] = '?';
	if (write(STDOUT_FILENO, line, (size_t)length) < 0)
		return; /* The guard has gone, and the server is about to be killed. */
}

__attribute__((constructor)) static void install(void)
{
	const char *product = getenv("TRIPOD_PRODUCT");

	if (!product)
		return;
	bool is_mariadb = strcmp(product, "MariaDB") == 0;

	/* The server's children inherit LD_PRELOAD, and must be left alone. */
	unsetenv("TRIPOD_PRODUCT");
	if (install_accounts() && install_settings() && install_replicas() && install_relay_logs() && (!is_mariadb || install_waits()))
		report("loaded", "");
}
