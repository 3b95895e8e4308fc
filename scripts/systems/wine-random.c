// Becomes bcryptprimitives.dll, which Wine 8 lacks. The compiler, the bundler and the linter take random bytes from it.
#include <windows.h>

#include <ntsecapi.h>

__declspec(dllexport) BOOL WINAPI ProcessPrng(BYTE* target, SIZE_T size_bytes) {
  return size_bytes <= MAXDWORD && RtlGenRandom(target, (ULONG)size_bytes);
}
