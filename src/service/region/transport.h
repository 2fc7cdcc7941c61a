// What a node of a region needs of the outside, and how it is set up.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/base/time.h"
#include "service/region/tier.h"

namespace holdfast::region {

struct Options {
  std::string name;  // of this region
  std::string prefix = "/holdfast-global";
  Duration validity = Seconds(6);  // of a tier that this region begins or rebuilds
  // Empty: those of the region's nodes.
  std::vector<std::string> addresses;
  std::vector<std::string> client_addresses;
  // Other values only in tests.
  core::Token token_step = core::Token{1} << 30U;  // by which the ceiling is kept ahead (G3)
  Duration patience = Seconds(60);                 // the minute of G10
};

// Never blocks, and never calls back from inside. What comes of it goes to Border.
class Port {
 public:
  virtual ~Port() = default;

  // To the global tier. Exactly one OnAnswer follows, after `timeout` at the latest.
  virtual void Send(std::uint64_t call, const etcd::Txn& txn, Duration timeout) = 0;
  // Everything below the prefix, in place of the watch before.
  virtual void Watch(std::uint64_t watch, etcd::Revision from) = 0;
  virtual void StopWatch() = 0;

  // A link to a node of another region. It carries frames in order until OnBroken or Close.
  virtual void Connect(const std::string& region, std::uint64_t link,
                       const std::string& address) = 0;
  virtual void Send(const std::string& region, std::uint64_t link, std::string frame) = 0;
  virtual void Close(const std::string& region) = 0;
};

}  // namespace holdfast::region
