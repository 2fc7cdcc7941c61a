#include "tools/bench/page_cache.h"

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <system_error>
#include <vector>

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include "common/base/file_descriptor.h"

namespace holdfast::bench {
namespace {

// posix_fadvise skips mapped pages, and etcd reads its whole database through a mapping.
void PageOutMappings(const std::string& path, pid_t user) {
  std::error_code error;
  const std::string name = " " + std::filesystem::canonical(path, error).string();
  const std::uintmax_t file_size = std::filesystem::file_size(path, error);
  const FileDescriptor process(static_cast<int>(syscall(SYS_pidfd_open, user, 0)));
  if (error || !process.ok()) {
    return;
  }
  std::ifstream mappings(fmt::format("/proc/{}/maps", user));
  for (std::string line; std::getline(mappings, line);) {
    if (!line.ends_with(name)) {
      continue;
    }
    std::uintptr_t begin = 0;
    std::uintptr_t end = 0;
    char dash = 0;
    std::istringstream(line) >> std::hex >> begin >> dash >> end;
    // etcd maps gigabytes beyond the end of its file, and one call accepts less than 2 GiB.
    constexpr std::uintptr_t kPiece = std::uintptr_t{1} << 30U;
    end = std::min<std::uintptr_t>(end, begin + file_size);
    for (; begin < end; begin += kPiece) {
      // NOLINTNEXTLINE(performance-no-int-to-ptr): The address belongs to the other process.
      const iovec range{reinterpret_cast<void*>(begin), std::min(kPiece, end - begin)};
      syscall(SYS_process_madvise, process.get(), &range, 1, MADV_PAGEOUT, 0);
    }
  }
}

}  // namespace

void DropFromPageCache(const std::string& path, pid_t user) {
  PageOutMappings(path, user);
  const FileDescriptor file(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (file.ok()) {
    posix_fadvise(file.get(), 0, 0, POSIX_FADV_DONTNEED);
  }
}

std::size_t CountCachedBytes(const std::string& path) {
  const FileDescriptor file(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  const off_t end = file.ok() ? lseek(file.get(), 0, SEEK_END) : 0;
  if (end <= 0) {
    return 0;
  }
  const auto size = static_cast<std::size_t>(end);
  void* mapping = mmap(nullptr, size, PROT_READ, MAP_SHARED, file.get(), 0);
  if (mapping == MAP_FAILED) {
    return 0;
  }
  const auto page = static_cast<std::size_t>(sysconf(_SC_PAGESIZE));
  std::vector<unsigned char> pages((size + page - 1) / page);
  std::size_t cached = 0;
  if (mincore(mapping, size, pages.data()) == 0) {
    for (const unsigned char state : pages) {
      cached += (state & 1U) * page;
    }
  }
  munmap(mapping, size);
  return cached;
}

}  // namespace holdfast::bench
