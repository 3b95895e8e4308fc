// What node:fs cannot do with a file. Results are 0 or more, or a negative errno.
#pragma once

#include <cstdint>

namespace pacioli {

// Takes the advisory lock on the whole file without waiting; closing the descriptor (or the end
// of the process, however it comes) releases it. -EWOULDBLOCK: another holds it.
int file_lock(int fd);

// Releases the lock now. Otherwise it lasts until the last reference to the open file is gone, and the kernel may keep
// one for a while after the descriptor is closed.
int file_unlock(int fd);

// Makes the file durable, and flushes the drive's cache. An error is never followed by a weaker sync.
// -ENOTSUP: the file system cannot flush the drive.
int file_flush(int fd);

// Grows the file to size_bytes with real blocks, so that later writes cannot run out of space. On Linux, holes in
// the old part are filled too if there is room.
// -EOPNOTSUPP: the file system cannot; the caller writes zeros instead.
int file_preallocate(int fd, int64_t size_bytes);

// Disables copy-on-write for a file that is still empty. Most file systems always overwrite in place and refuse the
// flag (-EOPNOTSUPP), which is harmless.
int file_write_in_place(int fd);

// Bytes in a regular file or a block device; -EISDIR or -EINVAL for anything else.
int64_t file_size(int fd);

// Reads one sector at offset 0 with the alignment that the data file uses. 0 when the file was
// opened for Direct I/O and the file system serves it; an empty file serves too.
int file_probe_direct(int fd);

// Drops the file's clean, unused pages from the page cache. For a cached page, Linux fails a non-blocking direct write
// (io_uring's first attempt), and a kernel thread repeats it later. Returns 0, or why the advice was refused.
int file_drop_cached(int fd);

// Bytes of the file that are in the page cache.
int64_t file_cached(int fd);

// Cached bytes that differ from the disk, which is read through `direct_fd`: the same file, opened for Direct I/O.
// Returns -EOPNOTSUPP if the file system serves direct reads from memory too, and -ENODATA if the whole file is cached,
// so that this cannot be tested. No process may write to the file meanwhile.
int64_t file_cache_differs(int fd, int direct_fd);

}  // namespace pacioli
