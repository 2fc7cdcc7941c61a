#include "service/replication/peers/peer_gate.h"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/log.h"

namespace holdfast::peers {

std::string PeerGate::Check(const std::vector<std::string>& names) const {
  const std::lock_guard lock(mutex_);
  if (allowed_.empty() || std::find_first_of(names.begin(), names.end(), allowed_.begin(),
                                             allowed_.end()) != names.end()) {
    return {};
  }
  const std::string all = fmt::format("{}", fmt::join(names, ", "));
  log::Warning("refused a peer whose certificate is not listed in node.peers names=\"{}\"", all);
  return "node.peers lists none of these names: " + all;
}

Status PeerGate::SetNames(std::vector<std::string> names) {
  const std::lock_guard lock(mutex_);
  if (names == allowed_) {
    return {};
  }
  if (names.empty()) {
    return InvalidArgument("node.peers", "at least one name",
                           "node.peers is now empty, which would admit every certificate signed by "
                           "node.ca; restart the node if that is intended");
  }
  allowed_ = std::move(names);
  log::Info("node.peers has changed names=\"{}\"", fmt::format("{}", fmt::join(allowed_, ",")));
  return {};
}

}  // namespace holdfast::peers
