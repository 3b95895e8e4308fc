// Some file systems (btrfs) write changed data to another place. A data file is overwritten all the time: on a full
// disk its journal could not be written any more, and Direct I/O would go through the page cache.
#include "../files.h"

#include <cerrno>

#include <sys/ioctl.h>

namespace pacioli {

#if defined(__linux__)
int file_write_in_place(int fd) {
  // FS_IOC_GETFLAGS, FS_IOC_SETFLAGS and FS_NOCOW_FL of <linux/fs.h>, a header that not every system installs.
  constexpr unsigned long get_flags = _IOR('f', 1, long);
  constexpr unsigned long set_flags = _IOW('f', 2, long);
  constexpr int no_copy_on_write = 0x00800000;
  int flags = 0;
  if (ioctl(fd, get_flags, &flags) != 0) return -errno;
  flags |= no_copy_on_write;
  return ioctl(fd, set_flags, &flags) == 0 ? 0 : -errno;
}
#else
int file_write_in_place(int) { return -EOPNOTSUPP; }
#endif

}  // namespace pacioli
