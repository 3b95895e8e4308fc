// files.h on Windows. Descriptors belong to the C library inside node.exe, so only its libuv can turn them into handles.
// Errors are libuv's numbers, which Node.js has names for.
#include "../files.h"

#include <windows.h>

#include "../check.h"

// scripts/build-addon.mjs adds these to the import library.
extern "C" HANDLE uv_get_osfhandle(int fd);
extern "C" int uv_translate_sys_error(int error);

namespace pacioli {
namespace {

// ERROR_DISK_QUOTA_EXCEEDED, which the headers of MinGW-w64 10 lack.
constexpr DWORD disk_quota_exceeded = 1295;

int unsupported() { return uv_translate_sys_error(ERROR_NOT_SUPPORTED); }

int last_error() {
  switch (const DWORD error = GetLastError()) {
    case ERROR_INVALID_FUNCTION:  // libuv would say EISDIR.
      return unsupported();
    case ERROR_LOCK_VIOLATION:
      return uv_translate_sys_error(WSAEWOULDBLOCK);
    case disk_quota_exceeded:
      return uv_translate_sys_error(ERROR_DISK_FULL);
    default:
      return uv_translate_sys_error(static_cast<int>(error));
  }
}

// A lock also keeps readers out of its range, so it covers a byte that no data file has.
OVERLAPPED locked_byte() {
  OVERLAPPED at{};
  at.OffsetHigh = 0x7fff'ffff;
  return at;
}

}  // namespace

int file_lock(int fd) {
  OVERLAPPED at = locked_byte();
  constexpr DWORD flags = LOCKFILE_EXCLUSIVE_LOCK | LOCKFILE_FAIL_IMMEDIATELY;
  return LockFileEx(uv_get_osfhandle(fd), flags, 0, 1, 0, &at) ? 0 : last_error();
}

int file_unlock(int fd) {
  OVERLAPPED at = locked_byte();
  return UnlockFileEx(uv_get_osfhandle(fd), 0, 1, 0, &at) ? 0 : last_error();
}

int file_flush(int fd) { return FlushFileBuffers(uv_get_osfhandle(fd)) ? 0 : last_error(); }

int file_preallocate(int fd, int64_t size_bytes) {
  CHECK(size_bytes > 0);
  const int64_t had = file_size(fd);
  if (had < 0) return static_cast<int>(had);
  if (had >= size_bytes) return 0;
  const HANDLE file = uv_get_osfhandle(fd);
  BY_HANDLE_FILE_INFORMATION status;
  if (!GetFileInformationByHandle(file, &status)) return last_error();
  // Moving the end allocates clusters, except in these kinds of file.
  if (status.dwFileAttributes & (FILE_ATTRIBUTE_SPARSE_FILE | FILE_ATTRIBUTE_COMPRESSED)) {
    return unsupported();
  }
  FILE_END_OF_FILE_INFO end;
  end.EndOfFile.QuadPart = size_bytes;
  return SetFileInformationByHandle(file, FileEndOfFileInfo, &end, sizeof(end)) ? 0 : last_error();
}

int64_t file_size(int fd) {
  const HANDLE file = uv_get_osfhandle(fd);
  if (GetFileType(file) != FILE_TYPE_DISK) return uv_translate_sys_error(ERROR_INVALID_PARAMETER);
  FILE_STANDARD_INFO status;
  if (!GetFileInformationByHandleEx(file, FileStandardInfo, &status, sizeof(status))) {
    return last_error();
  }
  if (status.Directory) return uv_translate_sys_error(ERROR_INVALID_FUNCTION);  // EISDIR
  return status.EndOfFile.QuadPart;
}

int file_write_in_place(int) { return unsupported(); }
int file_probe_direct(int) { return unsupported(); }
int file_drop_cached(int) { return unsupported(); }
int64_t file_cached(int) { return unsupported(); }
int64_t file_cache_differs(int, int) { return unsupported(); }

}  // namespace pacioli
