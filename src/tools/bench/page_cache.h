// Evicts a file from the kernel's page cache, as the memory limit of a container would.
#pragma once

#include <cstddef>
#include <string>

#include <sys/types.h>

namespace holdfast::bench {

// Evicts as much of the file as the kernel allows. Dirty pages stay. The pages that the process
// `user` has mapped go only with Linux 5.10 or later, and if the caller has CAP_SYS_NICE.
void DropFromPageCache(const std::string& path, pid_t user);

// Returns how much of the file is in the page cache, or 0 if it cannot be read.
std::size_t CountCachedBytes(const std::string& path);

}  // namespace holdfast::bench
