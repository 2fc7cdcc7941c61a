// Finds the tenants whose requests are refused because of a limit. It uses a sketch of bounded
// size, so a tenant with few refusals may be missing. The class is thread-safe.
#pragma once

#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "service/core/command.h"
#include "service/core/event.h"
#include "service/observe/hot_resources.h"

namespace holdfast::observe {

class ThrottledTenants {
 public:
  struct Entry {
    std::string name_space;
    std::string principal;
    std::string cause;  // See Throttled in proto/holdfast/v1/inspection.proto.
    double refusals_per_second = 0;
  };

  void OnApplied(const core::Batch& batch, const core::Applied& applied);

  // Returns the tenants of about the last 15 to 30 seconds, the most refusals first.
  std::vector<Entry> List() const;

 private:
  void Count(const core::Command& command, std::string_view cause);

  mutable std::mutex mutex_;
  HotResources sketch_{256};  // Its names are a cause, a space and a principal.
  std::string name_;          // This is a member only to reuse its memory.
};

}  // namespace holdfast::observe
