// Notices that another process writes this node's record in etcd, as a cloned machine does, and
// decides which of the two keeps the name. It does no I/O.
#pragma once

#include <cstdint>
#include <string>

#include "service/engine/status.h"

namespace holdfast::engine {

class NameConflict {
 public:
  // Call it for each heartbeat, with the record that the heartbeat has replaced.
  void OnReplaced(const journal::etcd::NodeRecord& replaced, std::uint64_t own_incarnation) {
    if (replaced.incarnation == own_incarnation) {
      if (++quiet_beats_ >= kBeatsToBeSure) {
        *this = {};
      }
      return;
    }
    const bool continues = replaced.incarnation == other_.incarnation;
    sightings_ = !continues ? 1 : sightings_ + (replaced.beat > other_.beat ? 1 : 0);
    quiet_beats_ = 0;
    other_ = replaced;
  }

  bool exists() const { return sightings_ >= kBeatsToBeSure; }
  const std::string& other_address() const { return other_.address; }
  // Whether the other process has run longer. Exactly one of two finds that it has.
  bool IsOtherOlder(std::uint64_t own_beats) const { return other_.beat >= own_beats; }

 private:
  // The first record is that of this node's previous process, and one of its writes may come late.
  static constexpr int kBeatsToBeSure = 4;

  journal::etcd::NodeRecord other_;
  int sightings_ = 0;
  int quiet_beats_ = 0;
};

}  // namespace holdfast::engine
