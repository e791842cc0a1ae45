// Shows whether a read would come from the kernel's page cache or from the device.
#ifndef QUORATE_TESTS_SUPPORT_PAGE_CACHE_H_
#define QUORATE_TESTS_SUPPORT_PAGE_CACHE_H_

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <string>

#include "support/catch.h"

namespace quorate::testing {

// Whether the page cache has the page at `position`. With `drops`, it is asked to forget the file first.
inline bool IsPageCached(const std::string& path, off_t position, bool drops) {
  const int file = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (drops) ::posix_fadvise(file, 0, 0, POSIX_FADV_DONTNEED);
  void* const page = ::mmap(nullptr, 1, PROT_READ, MAP_SHARED, file, position);
  unsigned char state = 0;
  CHECK(::mincore(page, 1, &state) == 0);
  ::munmap(page, 1);
  ::close(file);
  return (state & 1) != 0;
}

}  // namespace quorate::testing

#endif  // QUORATE_TESTS_SUPPORT_PAGE_CACHE_H_
