// Takes down what the clients of a run did, up to a limit, and the resource that they protect.
// Thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tools/check/client_history.h"

namespace holdfast::verify {

// Ids are capabilities, and histories are files: only their fingerprints are taken down.
class Recorder {
 public:
  explicit Recorder(std::size_t limit) : limit_(limit) {}

  // Each operation once, when it is over or given up. All are taken, beyond the limit too: what is
  // on its way when it is reached must not be missing.
  void Add(check::ClientOp op);
  // No new operations, please.
  bool Full() const;
  std::size_t size() const;
  // Once, when nobody adds any more.
  std::vector<check::ClientOp> Take();

 private:
  const std::size_t limit_;
  mutable std::mutex mutex_;
  std::vector<check::ClientOp> operations_;  // under mutex_
};

// What the locks protect. It remembers the highest fencing token that it has seen for each
// resource and each of its slots, and refuses what comes with a lower one.
class ProtectedResources {
 public:
  struct Decision {
    bool accepted = false;
    std::uint64_t position = 0;  // of the decisions about this resource or slot, from 1
  };
  Decision Write(const std::string& resource, std::optional<std::uint32_t> slot, core::Token token);
  std::uint64_t refused() const;

 private:
  struct State {
    core::Token highest = 0;
    std::uint64_t decisions = 0;
  };

  mutable std::mutex mutex_;
  // These two are under mutex_.
  std::map<std::pair<std::string, std::optional<std::uint32_t>>, State> states_;
  std::uint64_t refused_ = 0;
};

}  // namespace holdfast::verify
