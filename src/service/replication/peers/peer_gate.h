// Decides which certificates belong to nodes. The nodes' CA may also sign others, such as those of
// clients.
#pragma once

#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "holdfast/result.h"

namespace holdfast::peers {

// Thread-safe.
class PeerGate {
 public:
  // A certificate must have one of `names` as its common name or as an alternative name. Without
  // names, nobody is refused.
  explicit PeerGate(std::vector<std::string> names) : allowed_(std::move(names)) {}

  // Returns why a caller whose certificate has these names is refused, or an empty string.
  std::string Check(const std::vector<std::string>& names) const;

  // Replaces the list for later calls. An empty list cannot replace one that has names, because a
  // half-written configuration file would then admit every certificate of the CA.
  Status SetNames(std::vector<std::string> names);

 private:
  mutable std::mutex mutex_;
  std::vector<std::string> allowed_;
};

}  // namespace holdfast::peers
