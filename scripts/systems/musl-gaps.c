// The functions of glibc that conda-forge's Node.js and its libraries call, and that musl lacks. See musl.mjs.
// The checked forms ignore their last arguments, which the calling convention of x86-64 allows.
#include <stdarg.h>
#include <stdio.h>

#define SAME(name, target) __asm__(".text\n.globl " #name "\n.type " #name ",@function\n" #name ": jmp " #target "@PLT");
#define CHECKED(name) SAME(__##name##_chk, name)
#define UNUSED(name) SAME(name, abort)

CHECKED(memcpy) CHECKED(memmove) CHECKED(memset) CHECKED(strcat) CHECKED(strcpy)
CHECKED(explicit_bzero) CHECKED(poll) CHECKED(pread) CHECKED(read) CHECKED(realpath)
SAME(__open_2, open) SAME(__register_atfork, pthread_atfork) SAME(__strdup, strdup)
SAME(__strftime_l, strftime_l) SAME(__pthread_key_create, pthread_key_create) SAME(fcntl64, fcntl)
UNUSED(getcontext) UNUSED(makecontext) UNUSED(setcontext) UNUSED(__syslog_chk) UNUSED(__isnan)
UNUSED(backtrace) UNUSED(backtrace_symbols) UNUSED(backtrace_symbols_fd) UNUSED(__fdelt_chk)

#define FORMATTED(call) { va_list rest; va_start(rest, format); int size = call; va_end(rest); return size; }

int __printf_chk(int flag, const char* format, ...) FORMATTED(vprintf(format, rest))
int __fprintf_chk(FILE* file, int flag, const char* format, ...) FORMATTED(vfprintf(file, format, rest))
int __snprintf_chk(char* text, size_t most, int flag, size_t room, const char* format, ...)
    FORMATTED(vsnprintf(text, most, format, rest))

int __vfprintf_chk(FILE* file, int flag, const char* format, va_list rest) {
  return vfprintf(file, format, rest);
}

int __vsnprintf_chk(char* text, size_t most, int flag, size_t room, const char* format, va_list rest) {
  return vsnprintf(text, most, format, rest);
}

size_t __fread_chk(void* to, size_t room, size_t size, size_t count, FILE* file) {
  return fread(to, size, count, file);
}

const char* gnu_get_libc_version(void) { return "2.28"; }

void* __libc_stack_end;
unsigned __cpu_model[4];
int __cpu_indicator_init(void) { return 0; }
