// A member of the gossip, for nodes and agents alike: gives gossip/protocol/membership.h a socket,
// a clock, its keys and a file for its incarnation. One thread gossips; another one reads keys and
// looks up names, which may take long.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "gossip/protocol/membership.h"
#include "holdfast/result.h"

namespace holdfast::v1 {
class ListMembersResponse;
}

namespace holdfast::gossiper {

inline constexpr int kDefaultPort = 7470;

struct Options {
  std::string listen;    // HOST:PORT, for UDP
  std::string address;   // at which others reach that; empty: `listen`
  std::string join;      // HOST:PORT,... of some members
  std::string key_file;  // read again every second
  std::string incarnation_file;
  gossip::Card card;  // its address is filled in
  // Both are asked now and then on the thread that gossips, and may be empty. Of a node its own
  // cluster, of an agent the one that it needs ways to.
  std::function<std::string()> cluster;
  std::function<void(const gossip::Ways&)> on_ways;
};

// The name of this machine.
std::string HostName();

// Thread-safe.
class Gossiper {
 public:
  // kInvalidArgument names the option, without what a program puts in front of it.
  static Result<std::unique_ptr<Gossiper>> Start(Options options);
  // Says goodbye.
  ~Gossiper();
  Gossiper(const Gossiper&) = delete;
  Gossiper& operator=(const Gossiper&) = delete;

  // Soon; it does not block, and calls nothing.
  void MeasureWays();
  void List(v1::ListMembersResponse& response) const;
  // In the text format of Prometheus.
  std::string Metrics() const;

 private:
  class Impl;
  explicit Gossiper(std::unique_ptr<Impl> impl);
  const std::unique_ptr<Impl> impl_;
};

}  // namespace holdfast::gossiper
