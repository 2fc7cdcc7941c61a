// A copy of the snapshot section of Locks that is quick to take, and that any thread may write.
//
// A snapshot lists resources by name, and refers to them by their position in that list. Sorting
// them and encoding the history take most of the time, so both wait until the image is written.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/base/archive.h"
#include "common/base/bytes.h"
#include "service/core/locks/history.h"
#include "service/core/locks/resource.h"
#include "service/core/saver.h"

namespace holdfast::core {

class LocksImage {
 public:
  // The holds and the waiters of one session, each in the order in which they are drained.
  struct SessionLists {
    struct Hold {
      Slot resource = kNoSlot;
      Token shared_token = 0;  // It tells the holds of a shared lock apart, and is 0 otherwise.
    };
    std::vector<Hold> holds;
    std::vector<WaiterId> waits;
  };

  // The slots of all resources are below `slot_limit`.
  LocksImage(const History& history, std::size_t resources, std::size_t slot_limit);

  // Starts the encoding of a resource, in any order. The caller writes the fields that follow the
  // name to the result, before it adds the next resource.
  ArchiveWriter AddResource(Slot slot, NamespaceId name_space, const std::string& name);
  // Call this in the order of the sessions' numbers.
  void AddSession(SessionLists lists) { sessions_.push_back(std::move(lists)); }

  void Write(Saver& saver) const;

 private:
  struct Entry {
    std::size_t begin = 0;  // This is where the resource begins in `encoded_`.
    Slot slot = kNoSlot;
  };
  using Positions = std::vector<std::uint32_t>;  // The index is the slot of a resource.

  Positions WriteResources(Saver& saver) const;
  void WriteHistory(Saver& saver, const Positions& positions) const;

  History history_;
  std::size_t slot_limit_;
  std::vector<Entry> entries_;
  ByteWriter encoded_;
  std::vector<SessionLists> sessions_;
};

}  // namespace holdfast::core
