/*
 * Preloaded into User-mode Linux on CPUs with more register state than it knows of, such as AVX-512, AMX or PKU.
 *
 * UML saves a guest thread's XSAVE area in a buffer of fixed size, and the host kernel refuses to restore less than
 * the whole area. So this library keeps the whole area for each of UML's buffers, and restores that.
 */
#define _GNU_SOURCE
#include <elf.h>
#include <errno.h>
#include <stdarg.h>
#include <stdint.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

enum { PEEK_FIRST = 1, PEEK_LAST = 3, GET_REGISTERS = 0x4204, SET_REGISTERS = 0x4205 };
/* The area is 11,008 bytes with AMX. Its header has one bit for each part in use, and UML knows the first three. */
enum { AREA_BYTES_MAX = 16384, HEADER_OFFSET = 512, KNOWN_PARTS = 7 };
enum { SLOT_BITS = 12, SLOTS = 1 << SLOT_BITS, PROBES_MAX = 32 };

static void *buffers[SLOTS];
/* Only the pages in use take memory. */
static unsigned char areas[SLOTS][AREA_BYTES_MAX];
static unsigned char current[AREA_BYTES_MAX];

/* When all nearby slots are taken, a new buffer replaces the first. */
static unsigned slot_of(void *buffer) {
  unsigned first = ((uintptr_t)buffer * 0x9E3779B97F4A7C15UL) >> (64 - SLOT_BITS);
  for (unsigned step = 0; step < PROBES_MAX; step++) {
    unsigned slot = (first + step) % SLOTS;
    if (buffers[slot] == buffer || !buffers[slot]) return slot;
  }
  return first;
}

static long transfer(int request, long pid, struct iovec *part) {
  struct iovec whole = {current, sizeof current};
  if (syscall(SYS_ptrace, GET_REGISTERS, pid, NT_X86_XSTATE, &whole) < 0) return -1;
  size_t length = part->iov_len < whole.iov_len ? part->iov_len : whole.iov_len;
  unsigned slot = slot_of(part->iov_base);

  if (request == GET_REGISTERS) {
    buffers[slot] = part->iov_base;
    memcpy(areas[slot], current, whole.iov_len);
    memcpy(part->iov_base, current, length);
    part->iov_len = length;
    return 0;
  }
  if (buffers[slot] == part->iov_base && memcmp(areas[slot], part->iov_base, length) == 0) {
    whole.iov_base = areas[slot];
  } else {
    /* UML has changed the buffer, as for a new thread. The parts that it does not know stay as they are. */
    uint64_t *header = (uint64_t *)(current + HEADER_OFFSET);
    uint64_t unknown = *header & ~(uint64_t)KNOWN_PARTS;
    memcpy(current, part->iov_base, length);
    *header = (*header & KNOWN_PARTS) | unknown;
  }
  return syscall(SYS_ptrace, SET_REGISTERS, pid, NT_X86_XSTATE, &whole);
}

long ptrace(int request, ...) {
  va_list arguments;
  va_start(arguments, request);
  long pid = va_arg(arguments, int);
  void *address = va_arg(arguments, void *);
  void *data = va_arg(arguments, void *);
  va_end(arguments);

  if ((request == GET_REGISTERS || request == SET_REGISTERS) && (uint32_t)(uintptr_t)address == NT_X86_XSTATE)
    return transfer(request, pid, data);
  if (request < PEEK_FIRST || request > PEEK_LAST) return syscall(SYS_ptrace, request, pid, address, data);
  /* The C library returns the word that the kernel stores. */
  long word;
  if (syscall(SYS_ptrace, request, pid, address, &word) < 0) return -1;
  errno = 0;
  return word;
}
