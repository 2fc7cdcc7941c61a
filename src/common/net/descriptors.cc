// Reads and raises RLIMIT_NOFILE, and remembers the size of the reserve.
#include "common/net/descriptors.h"

#include <algorithm>
#include <atomic>
#include <limits>

#include <fmt/core.h>
#include <sys/resource.h>

#include "common/base/errors.h"
#include "common/base/log.h"

namespace holdfast::net {
namespace {

// A program needs up to half of these before it has any client.
constexpr std::size_t kDescriptorLimitMin = 64;

std::atomic<std::size_t> wanted_reserve{kDescriptorLimitMin};

Status CheckLimitIsAtLeast(std::size_t needed) {
  const std::size_t limit = DescriptorLimit();
  if (limit >= needed) {
    return {};
  }
  return UnavailableError(
      fmt::format("this needs {} file descriptors, but the process is limited to {}; "
                  "raise the hard limit (ulimit -n, LimitNOFILE)",
                  needed, limit));
}

}  // namespace

std::size_t DescriptorLimit() {
  rlimit files{};
  getrlimit(RLIMIT_NOFILE, &files);
  return std::min<rlim_t>(files.rlim_cur, std::numeric_limits<int>::max());
}

std::size_t InitialDescriptorLimit() {
  static const std::size_t initial = DescriptorLimit();
  return initial;
}

void RaiseDescriptorLimit() {
  InitialDescriptorLimit();  // The first call records it.
  if (rlimit files{}; getrlimit(RLIMIT_NOFILE, &files) == 0) {
    files.rlim_cur = files.rlim_max;
    setrlimit(RLIMIT_NOFILE, &files);
  }
}

Status ReserveDescriptors(std::size_t wanted) {
  RaiseDescriptorLimit();
  if (Status enough = CheckLimitIsAtLeast(kDescriptorLimitMin); !enough.ok()) {
    return enough;
  }
  wanted_reserve = wanted;
  if (ReservedDescriptors() < wanted) {
    log::Warning(
        "the limit on file descriptors is low; raise it with ulimit -n or LimitNOFILE "
        "limit={} reserved={} wanted_reserve={}",
        DescriptorLimit(), ReservedDescriptors(), wanted);
  }
  return {};
}

std::size_t ReservedDescriptors() {
  return std::min(wanted_reserve.load(), DescriptorLimit() / 2);
}

Status RequireDescriptors(std::size_t connections) {
  RaiseDescriptorLimit();
  return CheckLimitIsAtLeast(connections + kDescriptorLimitMin);
}

}  // namespace holdfast::net
